# What root on a host does without an ACL token: leave the cluster, get an administrator's token, restore a snapshot.
steppe_room(agent/server/hosts
  ROOMS agent/cluster/enrollment agent/endpoint agent/raft agent/schema agent/server/access agent/server/core
        agent/server/enrollment agent/server/keyring agent/server/membership agent/server/nodes agent/state agent/volumes
        init/base init/io init/machine)
