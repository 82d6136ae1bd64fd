# The catalogue and its key-value store as Consul's HTTP API.
steppe_room(agent/services/catalog/consul ROOMS agent/services/catalog/dns agent/tls
        agent/services/catalog agent/endpoint agent/lib/filter agent/http agent/schema agent/lib/http_message agent/lib/url init/base init/io init/json)
steppe_fuzz(fuzz_consul SOURCES consul_fuzz.cc ROOMS agent/services/catalog/consul)
