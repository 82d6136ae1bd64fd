# Which jobs read a variable, and which of their tasks hold an old value of it.
steppe_room(agent/monitoring/secrets
  ROOMS agent/acl/reads agent/compose agent/endpoint agent/model agent/model/settings agent/schema agent/server/tenancy
        agent/state init/base)
