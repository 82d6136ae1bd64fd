# The command compose.
steppe_room(agent/cli/compose
  ROOMS agent/http/command_link
        agent/model/node_names agent/model/floating agent/model/schedule
        agent/lib/content_names agent/volumes/seeds init/upgrade init/archive agent/fetch/copy
        agent/cli/alloc agent/compose/changes agent/lib/shell init/json
        agent/cli/content agent/cli/core agent/cli/data agent/cli/ingress agent/cli/job agent/compose agent/jobspec
        agent/model agent/model/advice agent/model/groups agent/model/settings agent/schema init/base init/io init/sys/kernel)
