# What judging a request and signing an identity cost, and what tokens and policies cost in memory.
steppe_room(bench/acl ROOMS init/base agent/schema agent/endpoint agent/acl agent/lib/cipher agent/server
        agent/server/access agent/server/core agent/server/keyring agent/state agent/telemetry init/io tests/sim bench/report
        SYSTEM crypto)
steppe_program(bench-acl SOURCES acl_main.cc ROOMS bench/acl)
