# nftables and connection tracking, by netlink.
steppe_room(init/sys/netfilter ROOMS init/base init/sys/kernel)
