# Clones an instance's volumes as they are at one moment, with a pause that covers only what has changed.
steppe_room(agent/volumes/moment
  ROOMS agent/model agent/schema agent/volumes/archive agent/lib/url init/base init/sys/bulk init/sys/kernel init/sys/tree init/upgrade
  TEST_ROOMS init/io)
