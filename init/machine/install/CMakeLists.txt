# The running image onto an internal disk, an installation that appears late, and a machine back to how it first started.
steppe_room(init/machine/install ROOMS init/base init/io init/machine init/machine/network init/machine/storage init/sys/device init/sys/kernel init/sys/signatures init/upgrade TEST_ROOMS init/sys/fat)
