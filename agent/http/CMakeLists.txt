steppe_room(agent/http HOT ROOMS agent/lib/http_message agent/lib/url init/base init/io init/json agent/schema agent/endpoint SYSTEM z crypto TEST_ROOMS tests/sim)
