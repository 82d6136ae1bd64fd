# Runs one task: its hooks, its driver, its restarts.
steppe_room(agent/client/task
  ROOMS agent/proxy
        agent/client/services agent/providers
        agent/client/context agent/client/lifecycle agent/client/link agent/client/templates agent/fetch agent/gotemplate agent/model
        agent/schema drivers/api init/base init/io init/sys/kernel agent/client/containers)
