# The Connect sidecar: a TCP proxy with mutual TLS, run as a task beside a group's own.
steppe_room(agent/proxy ROOMS init/json
        agent/schema agent/tls init/base init/io init/sys/kernel)
steppe_fuzz(fuzz_exposed_request SOURCES exposed_request_fuzz.cc ROOMS agent/proxy)
