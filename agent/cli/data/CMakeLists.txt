# The commands log, operator snapshot schedule, and volume export, import and move.
steppe_room(agent/cli/data ROOMS agent/model/advice agent/cli/core agent/model agent/schema init/base init/io init/sys/kernel init/upgrade)
