# Probing and enumeration: what devices, interfaces and kernel features this machine has.
steppe_room(init/sys/device ROOMS init/base init/sys/kernel SYSTEM systemd)
steppe_compile_alone(disks.cc)
