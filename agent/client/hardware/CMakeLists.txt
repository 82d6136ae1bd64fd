# Keeps looking at a node's hardware, for its conditions, statistics and metrics.
steppe_room(agent/client/hardware
  ROOMS agent/model/hardware agent/schema init/base init/io init/machine/repair init/sys/health init/sys/kernel)
