# Dynamic host volumes, CSI volumes and their claims.
steppe_room(agent/server/volumes
  ROOMS agent/state/edge agent/state/floor agent/volumes/sets agent/model/advice agent/endpoint agent/model agent/model/groups agent/schema agent/server/core agent/server/keyring agent/server/nodes agent/state
        agent/scheduler agent/volumes agent/volumes/archive init/base init/io
  TEST_ROOMS agent/client/volumes agent/server agent/server/test_cluster)
