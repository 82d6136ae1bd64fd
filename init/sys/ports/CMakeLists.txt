# Reserving a port of the host, finding the program that has one, and testing the route to one.
steppe_room(init/sys/ports ROOMS init/base init/sys/kernel)
