# A node's part in passing files between neighbours: its downloads, and the files that it offers.
steppe_room(agent/content/sharing
  ROOMS agent/endpoint agent/fetch agent/lib/content_names agent/os/images agent/schema
        init/base init/io init/sys/bulk init/sys/kernel init/upgrade
  TEST_ROOMS agent/content/tracker tests/sim)
