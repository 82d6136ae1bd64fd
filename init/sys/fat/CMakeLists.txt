# A directory of a mounted FAT filesystem (the ESP) as the slots need it: what Linux can promise under a power cut.
steppe_room(init/sys/fat ROOMS init/base init/sys/bulk init/sys/kernel init/upgrade)
