# Scheduled snapshots: the leader saves them to a directory or to S3, reads them back and removes old ones.
steppe_room(agent/server/snapshots
  ROOMS agent/lib/resolver agent/endpoint agent/fetch agent/http agent/services/providers agent/schema agent/server/core agent/server/keyring
        agent/state init/base init/io init/sys/bulk init/sys/kernel init/upgrade
  SYSTEM crypto
  TEST_ROOMS tests/sim)
