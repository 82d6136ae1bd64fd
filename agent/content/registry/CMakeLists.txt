# The registry API of the OCI distribution specification, over the methods of the content store.
steppe_room(agent/content/registry
  ROOMS agent/endpoint agent/http agent/lib/content_names agent/schema agent/lib/http_message agent/lib/url init/base init/io init/json init/upgrade)
steppe_fuzz(fuzz_registry_route SOURCES route_fuzz.cc ROOMS agent/content/registry)
