# Bridges, network namespaces, port maps and CNI. It knows nothing of jobs.
steppe_room(agent/client/network ROOMS agent/lib/document agent/schema init/base init/io init/json init/sys/kernel init/sys/ports init/sys/netfilter)
