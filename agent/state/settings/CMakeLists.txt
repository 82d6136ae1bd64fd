# The cluster's settings, and what each cluster version brings.
steppe_room(agent/state/settings ROOMS agent/schema agent/state init/base)
