steppe_room(agent/config ROOMS agent/logs/settings
        init/base init/io init/json init/hcl init/sys/kernel init/sys/device drivers/api agent/cluster/discover agent/cluster/gossip agent/lib/sockaddr)
