# Bulk work that yields to Raft's log and to tasks: paced writes, syncs of one tree, and low priority.
steppe_room(init/sys/bulk ROOMS init/base init/io init/sys/kernel)
