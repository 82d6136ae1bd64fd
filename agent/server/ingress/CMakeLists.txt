# The leader's part of the ingress: it keeps the routes, and looks at the names from outside.
steppe_room(agent/server/ingress
  ROOMS agent/server/standby agent/model agent/model/groups agent/model/settings init/sys/kernel agent/server/names agent/state/settings
        agent/volumes agent/model/floating agent/endpoint agent/ingress agent/ingress/tags agent/lib/document agent/lib/resolver agent/schema
        agent/server/core agent/server/keyring agent/server/nodes agent/state/edge agent/server/tenancy agent/services/catalog agent/state agent/tls
        init/base init/io)
