# What a floating address needs of the kernel: its place on a link, and Ethernet frames.
steppe_room(init/sys/floating ROOMS init/base init/sys/kernel)
