# The container runtime, which answers as `docker` and as `podman`. The client brings the image and the network.
steppe_room(drivers/oci ROOMS init/base init/sys/bulk init/sys/kernel init/sys/ports drivers/api drivers/isolate drivers/executor)
steppe_fuzz(fuzz_loader_cache SOURCES loader_cache_fuzz.cc loader_cache.cc ROOMS init/base)
