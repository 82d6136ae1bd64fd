# Clusters with ACLs, asked over HTTP and RPC on the simulated network.
steppe_room(tests/acl
  ROOMS init/base init/io agent/schema agent/endpoint agent/acl agent/tls agent/mesh agent/http agent/server tests/sim tests/cluster
  SYSTEM crypto)
