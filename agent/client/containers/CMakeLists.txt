# What a task gets beside its directories: its network namespace, and for a container its image and /etc files.
steppe_room(agent/client/containers
  ROOMS agent/model/floating
        agent/fetch agent/ingress
        agent/client/context agent/fetch/registry agent/model agent/model/groups agent/client/network agent/lib/resolver agent/schema drivers/api init/base init/io
        agent/model/settings init/sys/kernel init/sys/ports)
