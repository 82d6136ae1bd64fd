# Built when asked for: ninja bench-task. Static, as it is all that its container has.
add_executable(bench-task EXCLUDE_FROM_ALL task_main.cc)
target_include_directories(bench-task PRIVATE ${CMAKE_SOURCE_DIR})
target_compile_options(bench-task PRIVATE -O2 -fno-exceptions -fno-rtti -fno-sanitize=all)
target_link_options(bench-task PRIVATE -static -s -fno-sanitize=all)

# ninja bench-mark-counter
add_library(bench-mark-counter MODULE EXCLUDE_FROM_ALL mark_counter.cc)
target_include_directories(bench-mark-counter PRIVATE ${CMAKE_SOURCE_DIR})
target_compile_options(bench-mark-counter PRIVATE -O2 -fno-sanitize=all)
set_target_properties(bench-mark-counter PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
