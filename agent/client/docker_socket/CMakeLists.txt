# The reading routes of Docker's API, on a socket for each container that binds Docker's or podman's.
steppe_room(agent/client/docker_socket
  ROOMS agent/logs
        agent/client/containers agent/client/hooks agent/client/task agent/fetch/registry agent/http agent/schema
        drivers/api agent/lib/http_message agent/lib/url init/base init/io init/json agent/model/groups agent/model/settings init/sys/kernel
  SYSTEM re2 TEST_ROOMS drivers/executor)
steppe_fuzz(fuzz_docker_socket SOURCES docker_socket_fuzz.cc ROOMS agent/client/docker_socket)
