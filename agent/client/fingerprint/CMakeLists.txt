# What the node has: processor, memory, disk, network, drivers.
steppe_room(agent/client/fingerprint
  ROOMS agent/client/context agent/model agent/schema init/base init/io init/sys/device agent/model/devices init/sys/kernel)
