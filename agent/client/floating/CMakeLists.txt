# The floating addresses of a node's allocations: holding them, their ports, and the reports to the servers.
steppe_room(agent/client/floating
  ROOMS agent/model agent/model/groups agent/model/overlap
        agent/client/containers agent/client/context agent/client/floating/protocol agent/client/hooks agent/client/network
        agent/endpoint agent/model/floating agent/schema
        init/base init/io init/sys/floating init/sys/kernel init/sys/netfilter init/sys/ports)
