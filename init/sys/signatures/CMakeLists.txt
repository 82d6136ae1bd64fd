# What libblkid finds on a disk. Images have the shared library for mke2fs already; the portable program takes the static one.
find_library(STEPPE_SHARED_blkid NAMES libblkid.so REQUIRED)
find_library(STEPPE_STATIC_blkid NAMES libblkid.a REQUIRED)

# The archives of libblkid and libsystemd have different internal functions of one name, so a copy renames one.
set(renamed ${CMAKE_CURRENT_BINARY_DIR}/libblkid.a)
execute_process(COMMAND ${CMAKE_OBJCOPY} --preserve-dates --redefine-sym pid_get_cmdline=ul_pid_get_cmdline
                        ${STEPPE_STATIC_blkid} ${renamed} COMMAND_ERROR_IS_FATAL ANY)

add_library(steppe_system_blkid INTERFACE IMPORTED GLOBAL)
target_link_libraries(steppe_system_blkid INTERFACE
  $<IF:$<BOOL:$<TARGET_PROPERTY:STEPPE_PORTABLE>>,${renamed},${STEPPE_SHARED_blkid}>)
steppe_room(init/sys/signatures ROOMS init/base SYSTEM blkid)
