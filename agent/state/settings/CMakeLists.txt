# The cluster's settings.
steppe_room(agent/state/settings ROOMS agent/schema agent/state init/base)
