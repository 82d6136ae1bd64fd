steppe_room(agent/http HOT ROOMS init/base init/io init/json agent/schema agent/endpoint SYSTEM z crypto TEST_ROOMS tests/sim)
