# ACL tokens, policies, roles and logins.
steppe_room(agent/server/access
  ROOMS agent/acl agent/lib/cipher agent/endpoint agent/model agent/schema agent/server/core agent/server/keyring agent/state
        agent/lib/url init/base init/io
  SYSTEM crypto)
