# What the leader does once to the rows that earlier releases have stored.
steppe_room(agent/server/migrations
  ROOMS agent/endpoint agent/fleets agent/schema agent/server/core agent/server/volumes agent/state
        agent/state/settings init/base init/io
  TEST_ROOMS agent/server/membership agent/volumes)
