# Servers that no configuration names: the text of a provider, multicast DNS, SRV records.
steppe_room(agent/cluster/discover ROOMS init/base init/io init/sys/kernel SYSTEM resolv)
