# Who did what: turns the calls that reach an agent into records. agent/monitoring/changes keeps them.
steppe_room(agent/changes ROOMS agent/endpoint agent/schema init/base init/io TEST_ROOMS tests/sim)
