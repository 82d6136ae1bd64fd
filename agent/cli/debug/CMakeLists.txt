# The command `operator debug`.
steppe_room(agent/cli/debug
  ROOMS agent/cli/core agent/http agent/fetch/copy init/base init/io init/json
  SYSTEM re2)
