# Where the rows and tree nodes of a large state live.
steppe_room(agent/state/memory HOT ROOMS init/base)
