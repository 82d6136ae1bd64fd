# The switches of network cards: offloads, EEE and wake-on-LAN.
steppe_room(init/sys/ethtool ROOMS init/base init/sys/kernel)
