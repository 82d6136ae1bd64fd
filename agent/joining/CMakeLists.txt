# How an agent comes to others: addresses, certificates, keys and tokens, read from its configuration.
steppe_room(agent/joining
  ROOMS agent/config agent/connections agent/gossip agent/server/core agent/tls init/base init/io)
