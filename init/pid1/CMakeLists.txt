# PID 1: main() and its wiring, as one static program. It is compiled apart from the rooms' libraries, so that no sanitizer and no
# exception table is in it whatever tree this is: a sanitizer's runtime cannot be PID 1. Its rooms' own tests are instrumented.
steppe_room(init/pid1 ROOMS init/base init/boot init/control init/supervise init/sys/kernel)

file(GLOB steppe_init_sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/init/boot/*.cc ${CMAKE_SOURCE_DIR}/init/supervise/*.cc)
list(FILTER steppe_init_sources EXCLUDE REGEX "_(test|fuzz)\\.cc$")
add_executable(steppe-init pid1_main.cc ${steppe_init_sources}
               ${CMAKE_SOURCE_DIR}/init/base/assert.cc ${CMAKE_SOURCE_DIR}/init/base/error.cc ${CMAKE_SOURCE_DIR}/init/base/text.cc
               ${CMAKE_SOURCE_DIR}/init/base/bytes.cc ${CMAKE_SOURCE_DIR}/init/control/message.cc
               ${CMAKE_SOURCE_DIR}/init/control/cold_start.cc
               ${CMAKE_SOURCE_DIR}/init/sys/kernel/fd.cc ${CMAKE_SOURCE_DIR}/init/sys/kernel/mounts.cc
               ${CMAKE_SOURCE_DIR}/init/sys/kernel/mount_syntax/built_in.cc
               ${CMAKE_SOURCE_DIR}/init/sys/kernel/host_file.cc ${CMAKE_SOURCE_DIR}/init/sys/kernel/beneath.cc)
target_include_directories(steppe-init PRIVATE ${CMAKE_SOURCE_DIR})
target_compile_options(steppe-init PRIVATE -O2 -fno-exceptions -fno-rtti -fno-sanitize=all)
steppe_precompile_own(steppe-init <algorithm> <chrono> <format> <functional> <map> <optional> <string> <vector>)
# Position-independent: the kernel places it by chance, and it does not register its unwind tables at every start of it. -nostdlib++
# and the library by name, since -static-libstdc++ (of the other programs) asks for shared libraries after it.
target_link_options(steppe-init PRIVATE -static-pie -nostdlib++ -fno-sanitize=all -Wno-unused-command-line-argument)
target_link_libraries(steppe-init PRIVATE stdc++)
