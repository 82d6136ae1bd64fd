# The readings of GPUs, and the recent history of CPU and memory use. api/node_sampler.h publishes them.
steppe_room(agent/client/metrics ROOMS agent/schema drivers/api init/base init/json)
