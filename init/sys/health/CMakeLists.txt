# What the kernel knows of failing hardware: drives, arrays, bonds, memory, heat and power.
steppe_room(init/sys/health ROOMS init/base init/io init/sys/device init/sys/kernel)
steppe_fuzz(fuzz_drive_health SOURCES drives_fuzz.cc ROOMS init/sys/health)
