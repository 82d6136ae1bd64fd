# Files by digest, what an image's file says of itself, and the way of a file from one node to the next.
steppe_room(agent/os/images
  ROOMS init/base init/io init/sys/bulk init/sys/kernel init/upgrade init/upgrade/delta init/upgrade/verify agent/schema agent/endpoint agent/tls
  SYSTEM crypto TEST_ROOMS tests/sim)
