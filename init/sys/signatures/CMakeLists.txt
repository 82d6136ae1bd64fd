# What libblkid finds on a disk. Images have the shared library for mke2fs already; the portable program takes the static one.
find_library(STEPPE_SHARED_blkid NAMES libblkid.so REQUIRED)
find_library(STEPPE_STATIC_blkid NAMES libblkid.a REQUIRED)
add_library(steppe_system_blkid INTERFACE IMPORTED GLOBAL)
target_link_libraries(steppe_system_blkid INTERFACE
  $<IF:$<BOOL:$<TARGET_PROPERTY:STEPPE_PORTABLE>>,${STEPPE_STATIC_blkid},${STEPPE_SHARED_blkid}>)
steppe_room(init/sys/signatures ROOMS init/base SYSTEM blkid)
