# The commands node.
steppe_room(agent/cli/node
  ROOMS agent/model/schedule agent/model/advice agent/model
        agent/cli/core agent/cli/data agent/schema init/base init/hcl init/io init/json)
