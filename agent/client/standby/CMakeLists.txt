# Takes moments of this node's homes, keeps standby copies for other nodes, and installs them at a failover.
steppe_room(agent/client/standby
  ROOMS agent/tls agent/services/providers agent/client/alloc agent/client/context agent/client/lifecycle agent/client/task agent/client/volumes
        agent/endpoint agent/model agent/schema agent/volumes agent/volumes/archive agent/volumes/moment init/base init/io
        init/sys/bulk init/sys/kernel init/sys/tree init/upgrade)
