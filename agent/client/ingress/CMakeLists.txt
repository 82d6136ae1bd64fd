# What the ingress's node does for it: it tries the instances, and relays to those that Caddy cannot connect to.
steppe_room(agent/client/ingress
  ROOMS agent/client/containers agent/client/context agent/client/hooks agent/client/network agent/endpoint agent/ingress
        agent/schema init/base init/io init/sys/kernel
  TEST_ROOMS tests/sim)
