# The artifacts that a node keeps, and the views that tasks get of them.
steppe_room(agent/fetch/cache ROOMS init/base init/sys/bulk init/sys/kernel init/sys/tree)
