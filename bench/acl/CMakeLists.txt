# What judging a request costs, and what tokens and policies cost in memory.
steppe_room(bench/acl ROOMS init/base agent/schema agent/endpoint agent/acl agent/lib/cipher agent/server
        agent/server/access agent/telemetry tests/sim bench/report)
steppe_program(bench-acl SOURCES acl_main.cc ROOMS bench/acl)
