steppe_room(agent/state HOT ROOMS init/base agent/schema agent/model agent/state/encoding agent/state/memory SYSTEM z)
