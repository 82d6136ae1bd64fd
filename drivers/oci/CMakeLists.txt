# The container runtime, which answers as `docker` and as `podman`. The client brings the image and the network.
steppe_room(drivers/oci ROOMS init/base init/sys/kernel init/sys/ports drivers/api drivers/isolate drivers/executor)
