# Cuts a file into chunks by its content, so that a new version can be put together from an earlier one.
steppe_room(agent/lib/chunks ROOMS init/base init/upgrade)
