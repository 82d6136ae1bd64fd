# The causes that nodes report for failed tasks and checks.
steppe_room(agent/monitoring/causes ROOMS agent/schema)
