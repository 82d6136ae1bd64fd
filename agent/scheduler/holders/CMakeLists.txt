# What the scheduler knows of the nodes that have large files.
steppe_room(agent/scheduler/holders ROOMS init/base TEST_ROOMS agent/scheduler)
