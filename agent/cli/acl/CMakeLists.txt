# The commands acl and login.
steppe_room(agent/cli/acl
  ROOMS agent/cli/core agent/http agent/schema init/base init/io init/json)
