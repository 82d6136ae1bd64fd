# The command ingress, and the addresses that `job run` prints.
steppe_room(agent/cli/ingress
  ROOMS agent/cli/address agent/cli/core agent/ingress agent/jobspec agent/schema init/base init/io)
