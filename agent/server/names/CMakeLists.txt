# Which names of services several namespaces have, and whether a namespace's own come first.
steppe_room(agent/server/names ROOMS agent/ingress agent/model/groups agent/model/settings agent/server/core init/io
        agent/state/settings
        agent/model agent/schema agent/services/catalog agent/state drivers/api init/base
  TEST_ROOMS agent/scheduler)
