# Where an agent's log goes: a descriptor, rotated files, and those who follow it through the API.
steppe_room(agent/telemetry/logging
  ROOMS init/base init/json init/sys/kernel
  TEST_ROOMS init/io)
