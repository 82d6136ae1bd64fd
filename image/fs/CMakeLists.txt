steppe_room(image/fs ROOMS init/archive init/base SYSTEM zstd)
