# What a node does once to the files that earlier releases have stored.
steppe_room(agent/client/migrations ROOMS agent/config init/base init/sys/access init/sys/kernel
            TEST_ROOMS init/io)
