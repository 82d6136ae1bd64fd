# The commands content and `container image push`, and the local artifacts of a job file.
steppe_room(agent/cli/content
  ROOMS agent/model/groups agent/volumes/seeds
        agent/cli/core agent/fetch agent/fetch/copy agent/fetch/registry agent/lib/chunks agent/lib/content_names agent/schema
        init/archive init/base init/io init/json init/sys/kernel init/upgrade)
