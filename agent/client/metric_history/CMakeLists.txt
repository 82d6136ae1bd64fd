# A node's coarse history of a week: the hour that it gathers, the file of the hours before, and both as JSON.
steppe_room(agent/client/metric_history ROOMS agent/schema init/base init/json init/sys/kernel)
