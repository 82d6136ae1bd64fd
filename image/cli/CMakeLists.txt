steppe_room(image/cli
  ROOMS init/base init/io init/json init/machine init/machine/hardening init/sys/kernel init/upgrade init/upgrade/arguments init/upgrade/extension image/spec image/fs image/rootfs image/uki image/sign image/build image/disk image/update init/sys/device)
steppe_program(steppe-image SOURCES steppe_image_main.cc ROOMS image/cli)
