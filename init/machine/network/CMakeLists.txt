steppe_room(init/machine/network ROOMS init/json
        init/base init/io init/sys/kernel SYSTEM crypto)
