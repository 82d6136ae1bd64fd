# Takes the nodes' reports of where data is, says when an allocation may start, and carries out the owner's choices.
steppe_room(agent/server/homes
  ROOMS agent/model/overlap
        agent/model/standby agent/volumes/sets agent/model/advice agent/state/settings agent/model/groups agent/model/node_names agent/server/keyring
        agent/endpoint agent/model agent/scheduler agent/schema agent/server/core agent/server/nodes agent/state
        agent/volumes init/base init/io
  TEST_ROOMS agent/scheduler/causes)
