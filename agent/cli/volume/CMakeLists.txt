# The commands volume and plugin.
steppe_room(agent/cli/volume
  ROOMS agent/cli/core init/base)
