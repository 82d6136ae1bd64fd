# A new machine's configuration, from the answers on the set-up page or the flags of `machine install`.
steppe_room(agent/config/setup ROOMS agent/config agent/schema init/base init/machine init/machine/network init/sys/kernel)
