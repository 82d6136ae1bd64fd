# Which nodes have an agent from before the previous release.
steppe_room(agent/state/floor ROOMS agent/model/floor agent/state agent/state/edge init/base)
