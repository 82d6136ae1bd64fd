# Makes and applies deltas between files.
steppe_room(init/upgrade/delta ROOMS init/base init/sys/kernel SYSTEM zstd)
