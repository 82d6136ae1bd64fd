# The command `operator debug`.
steppe_room(agent/cli/debug
  ROOMS agent/cli/core agent/http agent/lib/copy init/base init/io init/json
  SYSTEM re2)
