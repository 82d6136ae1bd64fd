# The leader's part in passing files between neighbours: who has which file, and who gets it from whom.
steppe_room(agent/content/tracker
  ROOMS agent/endpoint agent/fetch/registry agent/lib/content_names agent/model agent/os/images agent/os/rollout
        agent/scheduler/holders agent/schema agent/server/content agent/server/core agent/server/nodes agent/state init/base init/io
  TEST_ROOMS tests/cluster)
