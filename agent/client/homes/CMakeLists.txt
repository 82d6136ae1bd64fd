# Keeps two writers off one copy of data, and records which instances have their data on this node.
steppe_room(agent/client/homes
  ROOMS agent/model/overlap agent/model/settings
        agent/model/groups agent/client/alloc agent/client/context agent/client/hooks agent/client/link agent/model agent/schema
        agent/volumes drivers/api init/base init/frame init/io init/sys/kernel init/upgrade)
