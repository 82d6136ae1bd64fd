# The commands machine power, poweron and powercycle.
steppe_room(agent/cli/power ROOMS agent/model/advice agent/cli/core agent/http agent/schema init/base init/io)
