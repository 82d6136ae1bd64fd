# A node's dynamic host volumes, further disks and shares, and its CSI plugins with what they mount.
steppe_room(agent/client/volumes
  ROOMS agent/model/disks agent/lib/grpc agent/volumes/archive agent/volumes/moment drivers/api init/upgrade
        agent/client/alloc agent/client/context agent/endpoint agent/lib/resolver agent/model agent/schema agent/volumes init/base init/io
        init/machine/storage init/sys/device init/sys/bulk init/sys/kernel init/sys/tree)
