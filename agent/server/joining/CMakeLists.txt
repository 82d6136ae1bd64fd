# How an agent comes to others: addresses, certificates, keys and tokens, read from its configuration.
steppe_room(agent/server/joining
  ROOMS agent/config agent/cluster/connections agent/cluster/gossip agent/server/core agent/tls init/base init/io)
