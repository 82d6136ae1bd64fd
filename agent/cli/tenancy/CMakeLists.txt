# The commands namespace, quota, var and service.
steppe_room(agent/cli/tenancy
  ROOMS agent/compose agent/model/advice agent/schema agent/cli/core init/base init/io init/json init/sys/kernel)
