# How slow an agent's disk, processor and links have been lately, and what its timeouts get for that.
steppe_room(agent/lib/pace ROOMS init/base)
