# Who did what, on a server: keeps the records, copies those of the other servers, and answers who may see them.
steppe_room(agent/monitoring/changes
  ROOMS agent/changes agent/changes/journal agent/cluster/connections agent/endpoint agent/logs agent/monitoring/conditions
        agent/schema agent/server/core agent/server/nodes agent/state init/base init/io)
