# Carries out the blocks `boot` and `hardware`: kernel arguments on trial, sysfs, network cards and zram.
steppe_room(init/machine/hardware
  ROOMS init/base init/boot init/machine init/sys/ethtool init/sys/kernel init/upgrade init/upgrade/arguments init/upgrade/esp)
