# What is wrong in the cluster, derived from the state.
steppe_room(agent/monitoring/conditions
  ROOMS init/sys/kernel
        agent/model/floor agent/state/floor agent/model/schedule agent/model/floating agent/state/addresses
        agent/server/standby agent/volumes/sets agent/model/advice agent/state/settings agent/model/settings agent/fleets agent/model/updates agent/server/fleets
        agent/model/hardware agent/lib/http_message init/sys/health
        agent/model/disks agent/model/standby agent/http agent/lib/shell agent/server/keyring
        agent/model/groups agent/server/names agent/services/catalog
        agent/state/edge
        agent/ingress agent/monitoring/causes agent/monitoring/secrets
        agent/server/access
        agent/server/content agent/server/rights agent/acl/reads
        agent/server/nodes
        agent/scheduler agent/scheduler/causes agent/scheduler/hardware
        agent/server/backups agent/volumes/restic agent/volumes/seeds
        agent/endpoint agent/model agent/os/rollout agent/schema agent/server/snapshots agent/server/core agent/server/logs
        agent/server/membership agent/server/restarts agent/server/services agent/state agent/telemetry agent/volumes init/base init/hcl init/io init/json
  TEST_ROOMS agent/cli agent/cli/core agent/server agent/server/test_cluster)
