# How a node reports its failing disks.
steppe_room(agent/model/disks ROOMS agent/model agent/schema init/base)
