# Metrics that are read from the cluster's state and from Raft when somebody asks.
steppe_room(agent/monitoring/metrics ROOMS agent/raft agent/os/rollout agent/schema agent/server/core agent/state agent/telemetry init/base)
