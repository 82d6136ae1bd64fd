# The methods that read and change the cluster's settings.
steppe_room(agent/server/settings
  ROOMS agent/endpoint agent/schema agent/server/core agent/state agent/state/settings init/base init/hcl init/io
  TEST_ROOMS agent/server agent/server/test_cluster)
