# Which instances may run beside their successors.
steppe_room(agent/model/overlap ROOMS agent/model agent/model/floating agent/model/groups agent/model/standby agent/schema)
