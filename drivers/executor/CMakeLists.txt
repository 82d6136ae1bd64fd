steppe_room(drivers/executor ROOMS init/base init/frame init/sys/kernel drivers/api drivers/isolate)

# The program above each task: no libc, no C++ runtime, no heap. Never instrumented: a sanitizer's runtime is a libc
# program, and one executor's memory is counted in pages.
add_executable(steppe-executor program/entry.cc program/supervisor.cc program/control.cc program/container_init.cc
               ${CMAKE_SOURCE_DIR}/drivers/isolate/child.cc)
target_include_directories(steppe-executor PRIVATE ${CMAKE_SOURCE_DIR})
set_target_properties(steppe-executor PROPERTIES POSITION_INDEPENDENT_CODE OFF)
target_compile_options(steppe-executor PRIVATE
  -O2 -ffreestanding -fno-builtin -fno-exceptions -fno-rtti -fno-stack-protector -fno-pie -fno-threadsafe-statics
  -fno-asynchronous-unwind-tables -fno-unwind-tables -fomit-frame-pointer -fcf-protection=none
  -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=0 -fno-sanitize=all)
target_link_options(steppe-executor PRIVATE
  -nostdlib -static -no-pie -fno-sanitize=all -Wl,--build-id=none -Wl,-z,noseparate-code -Wl,-z,norelro -Wl,--no-eh-frame-hdr)
if(TARGET drivers_executor_test)
  add_dependencies(drivers_executor_test steppe-executor)
endif()
