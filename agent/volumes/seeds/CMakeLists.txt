# Seeds: the owner's files of a bound path, and how a node merges them with what services have written there.
steppe_room(agent/volumes/seeds ROOMS agent/lib/content_names init/base init/sys/bulk init/sys/kernel init/sys/tree init/upgrade)
