# The commands operator, server and agent.
steppe_room(agent/cli/operator
  ROOMS agent/cli/core agent/cluster/server_files agent/schema init/base init/io init/json init/upgrade)
