# The template language of go-sockaddr: addresses in the agent's configuration, and `sockaddr` in a task's templates.
steppe_room(agent/lib/sockaddr ROOMS agent/lib/gotemplate init/base init/sys/device init/sys/kernel SYSTEM re2)
