# A replica with all the methods and duties of a server, for the agent and for the simulation.
steppe_room(agent/main/whole_server
  ROOMS agent/server/addresses agent/cluster/connections agent/content/store agent/endpoint agent/folders
        agent/monitoring/conditions agent/monitoring/metrics agent/monitoring/node_loss agent/monitoring/notifications
        agent/monitoring/overview agent/os/power agent/os/profiles agent/os/rollout
        agent/server/snapshots agent/server/enrollment agent/server/hosts agent/server/ingress agent/server/logs
        agent/server/membership agent/server/backups agent/server/rebalance agent/server/restarts agent/server/rights init/io
  TEST_ROOMS agent/model agent/schema agent/server/content agent/server/core agent/server/keyring agent/state
             agent/state/settings agent/volumes tests/cluster)
