# Reads the routes that a service's tags ask for.
steppe_room(agent/ingress/tags ROOMS init/base)
steppe_fuzz(fuzz_route_tags SOURCES route_tags_fuzz.cc ROOMS agent/ingress/tags)
