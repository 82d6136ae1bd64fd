# The node's calls to the servers.
steppe_room(agent/client/link
  ROOMS agent/client/templates agent/endpoint agent/model agent/schema init/base init/io init/sys/kernel)
