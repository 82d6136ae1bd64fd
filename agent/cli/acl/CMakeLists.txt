# The commands acl and login.
steppe_room(agent/cli/acl
  ROOMS agent/acl agent/cli/core agent/http agent/schema init/base init/io init/json)
