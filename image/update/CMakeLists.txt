steppe_room(image/update ROOMS init/base init/json image/spec)
