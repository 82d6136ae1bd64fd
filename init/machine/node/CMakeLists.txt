# `steppe-node`: the machine's services and probes that PID 1 runs as children, one command each.
steppe_room(init/machine/node ROOMS init/base init/boot init/control init/hcl init/io init/json init/machine init/machine/console init/machine/encryption init/machine/hardening init/machine/hardware init/machine/host init/machine/install init/machine/network init/machine/nocloud init/machine/ntp init/machine/repair init/machine/storage init/supervise init/sys/device
  init/sys/fat init/sys/kernel init/upgrade init/upgrade/esp init/upgrade/extension init/upgrade/verify TEST_ROOMS image/sign tests/sim SYSTEM systemd)
steppe_program(steppe-node SOURCES node_main.cc ROOMS init/machine/node init/machine/extensions init/upgrade/esp)
steppe_compile_alone(machine_command.cc time_command.cc)
