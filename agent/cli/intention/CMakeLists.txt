# The commands intention and connect.
steppe_room(agent/cli/intention ROOMS agent/services/catalog agent/cli/core agent/schema init/base init/io)
