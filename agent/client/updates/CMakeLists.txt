# Prepares a job's next version while the old one runs, and goes back to the old one on an edge node without servers.
steppe_room(agent/client/updates
  ROOMS agent/model/groups agent/model/hub agent/model/updates
        agent/client/alloc agent/client/containers agent/client/context agent/client/hooks agent/client/lifecycle agent/client/link
        agent/client/task_hooks agent/fetch agent/model agent/schema drivers/api init/base init/io init/sys/kernel)
