# The commands status, eval and system.
steppe_room(agent/cli/cluster
  ROOMS agent/cli/alloc agent/cli/core agent/cli/job agent/cli/node agent/cli/tenancy agent/schema init/base init/json)
