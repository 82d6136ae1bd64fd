# What a distribution does for a container host: device nodes and their links, kernel settings, system files, TRIM.
steppe_room(init/machine/host ROOMS init/base init/boot init/io init/machine init/machine/hardware init/machine/network init/machine/storage init/sys/device
  init/sys/kernel init/upgrade SYSTEM crypto)
