# What a node answers about its container images and named volumes, about models, and `alloc exec -user`, `alloc cp` and `alloc debug`.
steppe_room(agent/client/container_tools
  ROOMS agent/client agent/client/api agent/client/containers agent/client/context agent/client/docker_socket
        agent/client/task agent/client/updates agent/fetch/copy agent/endpoint agent/fetch/registry agent/model agent/schema drivers/api init/base
        agent/fetch/hub agent/model/groups agent/model/hub agent/volumes init/io init/sys/kernel)
