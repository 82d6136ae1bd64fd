# What the runners and their hooks know of each other. The hooks are in task_hooks/ and alloc_hooks/.
steppe_room(agent/client/hooks
  ROOMS agent/client/context agent/client/lifecycle agent/schema drivers/api agent/lib/url init/base init/io init/sys/kernel)
