# One process for each card makes the calls that can hang. It loads the host's NVML, so it is linked with the host's C
# library even where the agent is static, needs nothing newer than glibc 2.34, and is never instrumented.
add_executable(steppe-gpu program/gpu_main.cc)
target_compile_options(steppe-gpu PRIVATE -O2 -fno-exceptions -fno-rtti -fno-sanitize=all)
target_link_options(steppe-gpu PRIVATE -fno-sanitize=all -s -Wno-unused-command-line-argument)
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  target_link_options(steppe-gpu PRIVATE -Wl,-z,nopack-relative-relocs)
endif()
set_target_properties(steppe-gpu PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR})

# The agent carries that program in its own file.
add_library(drivers_devices_program STATIC program/embedded.c)
add_dependencies(drivers_devices_program steppe-gpu)
set_source_files_properties(program/embedded.c PROPERTIES OBJECT_DEPENDS ${CMAKE_CURRENT_BINARY_DIR}/steppe-gpu
                            COMPILE_OPTIONS -Wa,-I${CMAKE_CURRENT_BINARY_DIR})

# The node's GPUs and peripherals: finding, watching and tuning them, and what a task needs to use them.
steppe_room(drivers/devices ROOMS init/base init/io init/json init/sys/kernel drivers/api drivers/isolate
            SYSTEM yaml drivers_devices_program)
