# What servers, nodes and the command line share about restic: running it, naming repositories, and its REST protocol.
steppe_room(agent/volumes/restic
  ROOMS agent/http agent/lib/cipher agent/lib/document agent/schema agent/volumes/moment
        init/base init/io init/sys/bulk init/sys/kernel init/upgrade
  TEST_ROOMS tests/sim)
