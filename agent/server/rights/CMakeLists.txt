# What a job uses and may not, by its text and at run time, and the policies and intentions that would allow it.
steppe_room(agent/server/rights
  ROOMS agent/model/advice agent/acl agent/acl/reads agent/endpoint agent/schema agent/server/access agent/server/core
        agent/server/services agent/state init/base init/io
  TEST_ROOMS agent/server agent/server/test_cluster)
