steppe_room(init/sys/kernel ROOMS init/base)

# libmount reads mount tables and options. Debian has no static one, so a program with the property STEPPE_PORTABLE takes
# PID 1's small reader instead (decision 0001).
foreach(reader libmount built_in)
  add_library(mount_syntax_${reader} STATIC mount_syntax/${reader}.cc mount_syntax/options.cc)
  target_link_libraries(mount_syntax_${reader} PUBLIC init_base)
endforeach()
find_library(STEPPE_SHARED_mount NAMES libmount.so REQUIRED)
target_link_libraries(mount_syntax_libmount PUBLIC -Wl,--push-state,--as-needed,${STEPPE_SHARED_mount},--pop-state)
target_link_libraries(init_sys_kernel INTERFACE
  $<IF:$<BOOL:$<TARGET_PROPERTY:STEPPE_PORTABLE>>,mount_syntax_built_in,mount_syntax_libmount>)

if(TARGET init_sys_kernel_test)
  foreach(reader libmount built_in)
    set(test mount_syntax_${reader}_test)
    steppe_program(${test} SOURCES mount_syntax/mount_syntax_test.cc SYSTEM mount_syntax_${reader} GTest::gtest_main)
    target_compile_options(${test} PRIVATE ${STEPPE_TEST_OPTIONS})
    add_dependencies(init_sys_kernel_test ${test})
    add_test(NAME mount_syntax_${reader} COMMAND ${test})
  endforeach()
endif()
