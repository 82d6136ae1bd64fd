# Hooks for what agent/model/groups describes: the wait for other groups, an image's HEALTHCHECK, and a lasting address.
steppe_room(agent/client/groups
  ROOMS agent/fetch agent/lib/content_names agent/volumes agent/volumes/seeds init/sys/bulk init/sys/kernel
        agent/fetch/registry agent/model/settings
        agent/client/alloc agent/client/containers agent/client/context agent/client/homes agent/client/hooks agent/model
        agent/model/groups agent/schema drivers/api init/base init/io
  TEST_ROOMS tests/sim)
