# Extensions: signed read-only file systems that an image names by digest. The file's format, without signatures
# (init/upgrade/verify) and without mounting (init/machine/extensions).
steppe_room(init/upgrade/extension ROOMS init/base init/boot init/frame init/sys/kernel init/upgrade SYSTEM crypto)
steppe_compile_alone(record.cc states.cc)
