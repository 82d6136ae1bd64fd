# Host names, resolved without blocking a loop or taking a thread of its pool (decision 0107).
steppe_room(agent/lib/resolver ROOMS init/base init/io init/sys/kernel SYSTEM cares)
