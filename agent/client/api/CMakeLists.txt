# What a node answers: logs, files, exec, statistics, metadata.
steppe_room(agent/client/api
  ROOMS agent/model/schedule agent/model/groups agent/client/network
        agent/client/hooks agent/model/updates
        agent/client/disk_transfer agent/client/hardware agent/client/updates agent/model
        agent/client agent/client/alloc agent/client/context agent/client/task agent/endpoint agent/schema drivers/api init/base init/io init/json
        init/sys/health init/sys/kernel agent/client/metrics agent/client/metric_history agent/telemetry agent/telemetry/published
  TEST_ROOMS agent/client/templates)
