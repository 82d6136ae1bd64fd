steppe_room(agent/endpoint ROOMS init/base init/io agent/schema agent/rpc SYSTEM crypto TEST_ROOMS tests/sim)
# Both open enumerations with the same names.
set_source_files_properties(${CMAKE_CURRENT_SOURCE_DIR}/route.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
