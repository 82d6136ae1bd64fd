# Files by digest, and what an image's file says of itself.
steppe_room(agent/images
  ROOMS init/base init/sys/kernel init/upgrade init/upgrade/verify agent/schema agent/endpoint)
