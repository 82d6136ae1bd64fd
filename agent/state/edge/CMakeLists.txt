steppe_room(agent/state/edge ROOMS init/base agent/schema agent/model agent/state agent/state/encoding)
