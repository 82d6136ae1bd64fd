# Container images: names, manifests, the registry protocol, layers, and the node's store of them.
steppe_room(agent/fetch/registry
  ROOMS agent/model/groups agent/lib/content_names agent/lib/document agent/fetch agent/lib/resolver agent/schema agent/tls drivers/api
        agent/lib/url init/archive init/base init/io init/json init/sys/bulk init/sys/kernel init/upgrade)
steppe_fuzz(fuzz_registry SOURCES registry_fuzz.cc ROOMS agent/fetch/registry)
