steppe_room(agent/http ROOMS init/base init/io init/json agent/schema agent/endpoint SYSTEM z crypto TEST_ROOMS tests/sim)
