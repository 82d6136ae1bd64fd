# The commands container.
steppe_room(agent/cli/container ROOMS agent/cli/core agent/schema init/base init/io)
