# A machine's status screen, and the rescue commands of its consoles. init/machine/node connects them to the machine.
steppe_room(init/machine/console ROOMS init/base init/io init/sys/kernel)
