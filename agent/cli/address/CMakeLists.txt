# The commands address add, list and remove.
steppe_room(agent/cli/address ROOMS agent/cli/core agent/http agent/schema init/base init/io)
