# Reads back from an evaluation's counters why a group was not placed.
steppe_room(agent/scheduler/causes ROOMS agent/scheduler agent/schema)
