# The node's devices as the cluster sees them: resources, events, and the GPU profiles that the cluster sets.
steppe_room(agent/client/devices ROOMS agent/client/lifecycle agent/endpoint agent/model/devices agent/schema drivers/api init/base init/io)
