# Erases the rows that have ended, as their tables declare.
steppe_room(agent/server/sweeper ROOMS agent/endpoint agent/schema agent/server/core agent/state init/base init/io
  TEST_ROOMS agent/server agent/server/test_cluster)
