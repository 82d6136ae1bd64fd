# The commands health and notify.
steppe_room(agent/cli/health ROOMS agent/cli/core agent/schema init/base init/io)
