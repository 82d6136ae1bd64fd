# How a node reports its failing hardware.
steppe_room(agent/model/hardware ROOMS agent/schema init/base init/sys/health)
