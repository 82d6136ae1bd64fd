# The commands alloc.
steppe_room(agent/cli/alloc
  ROOMS agent/model/schedule agent/cli/core agent/model agent/schema init/base init/io init/json agent/fetch/copy init/sys/kernel)
