# Joins agent/logs to a node: answers searches, keeps the logs of removed allocations, reports failures, forwards.
steppe_room(agent/client/node_logs
  ROOMS agent/client agent/client/hooks agent/client/lifecycle agent/endpoint agent/http agent/logs agent/logs/forward
        agent/logs/settings agent/schema drivers/api agent/lib/http_message init/base init/io init/sys/kernel)
