# Linked into all that is compiled with the precompiled headers (tools/rooms.cmake).
add_library(init_std_instances STATIC std_instances.cc)
target_include_directories(init_std_instances PRIVATE ${CMAKE_SOURCE_DIR})
