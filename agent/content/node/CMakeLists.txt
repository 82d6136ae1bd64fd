# How a node gets content from the servers or a neighbour, and gives them what it has pulled.
steppe_room(agent/content/node
  ROOMS agent/content/forms agent/endpoint agent/fetch agent/lib/content_names agent/os/images agent/schema
        init/base init/io init/sys/bulk init/sys/kernel init/upgrade init/upgrade/delta)
