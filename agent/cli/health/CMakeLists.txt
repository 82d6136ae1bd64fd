# The commands health, notify and cluster checklist.
steppe_room(agent/cli/health ROOMS agent/cli/core agent/model/advice agent/schema init/base init/io)
