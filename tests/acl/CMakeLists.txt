# Clusters with ACLs, asked over HTTP and RPC on the simulated network.
steppe_room(tests/acl
  ROOMS init/base init/io agent/schema agent/endpoint agent/acl agent/tls agent/cluster/connections agent/http agent/server
        agent/server/access agent/server/keyring tests/sim tests/cluster
  SYSTEM crypto)
