# The machine's own disks: found, laid out, checked, mounted; and what is kept on them over its ends.
steppe_room(init/machine/storage ROOMS init/base init/boot init/machine init/machine/repair init/supervise init/sys/device init/sys/kernel init/sys/signatures)
steppe_compile_alone(storage.cc)
