# A node's services: their checks, what it reports of them, and the listeners that answer from its copy of the catalogue.
steppe_room(agent/client/services
  ROOMS agent/model/schedule agent/ingress agent/client/ingress
        agent/fetch agent/lib/grpc
        agent/model agent/model/groups agent/model/hub
        agent/services/catalog agent/services/catalog/consul agent/services/catalog/dns agent/client/containers agent/client/context
        agent/client/dns agent/client/network agent/client/lifecycle agent/client/templates agent/endpoint agent/http agent/services/providers agent/lib/resolver
        agent/schema agent/tls drivers/api init/base
        init/io init/sys/kernel init/upgrade
  TEST_ROOMS tests/sim)
