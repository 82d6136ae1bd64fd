# Metrics that are read from the cluster's state, from Raft and from the nodes when somebody asks.
steppe_room(agent/monitoring/metrics
  ROOMS agent/volumes agent/volumes/restic agent/volumes/sets agent/endpoint agent/raft agent/os/rollout agent/schema agent/server/core agent/state agent/state/edge agent/telemetry
        agent/telemetry/published init/base init/io)
