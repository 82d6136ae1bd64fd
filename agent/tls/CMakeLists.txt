# TLS over the streams of init/io: the one place that holds OpenSSL's connections.
steppe_room(agent/tls ROOMS agent/lib/url init/base init/io SYSTEM ssl crypto TEST_ROOMS tests/sim)
