# The running image onto an internal disk, and a machine back to how it first started.
steppe_room(init/machine/install ROOMS init/base init/machine init/machine/storage init/sys/device init/sys/kernel init/sys/signatures init/upgrade TEST_ROOMS init/sys/fat)
