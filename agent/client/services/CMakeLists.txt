# A node's services: their checks, what it reports of them, and the listeners that answer from its copy of the catalogue.
steppe_room(agent/client/services
  ROOMS agent/grpc
        agent/model
        agent/catalog agent/catalog/consul agent/catalog/dns agent/client/containers agent/client/context
        agent/client/dns agent/network agent/client/lifecycle agent/client/templates agent/endpoint agent/http agent/providers agent/resolver
        agent/schema agent/tls drivers/api init/base
        init/io init/sys/kernel init/upgrade
  TEST_ROOMS tests/sim)
