steppe_room(image/build
  ROOMS init/base init/boot init/io init/json init/sys/kernel init/machine init/machine/hardening init/upgrade init/upgrade/arguments init/upgrade/extension init/upgrade/verify image/spec image/fs image/rootfs image/uki image/sign image/disk image/netboot)
