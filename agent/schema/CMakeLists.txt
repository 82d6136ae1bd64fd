# The field catalogue: messages generated from the .proto files, and the JSON codec that reads their options. Generated
# code is large and not ours: one optimisation level lower, without our warnings, and in the sanitizers' tree without their
# checks, which took minutes a file; what headers hold of it is checked where it is used.
find_program(PROTOC protoc REQUIRED)
set(schema_dir ${CMAKE_SOURCE_DIR}/agent/schema)
file(GLOB schema_protos CONFIGURE_DEPENDS ${schema_dir}/*.proto)
set(schema_sources)
foreach(proto IN LISTS schema_protos)
  get_filename_component(stem ${proto} NAME_WE)
  set(base ${CMAKE_BINARY_DIR}/agent/schema/${stem}.pb)
  # Generated code names the messages of what it imports, and includes their headers: only its own file changes it.
  add_custom_command(
    OUTPUT ${base}.cc ${base}.h
    COMMAND ${PROTOC} --proto_path=${CMAKE_SOURCE_DIR} --cpp_out=${CMAKE_BINARY_DIR} ${proto}
    DEPENDS ${proto} ${schema_dir}/options.proto
    COMMENT "protoc agent/schema/${stem}.proto"
    VERBATIM)

  # Every generated file defines the same two static names, which would collide in a unity build.
  file(CONFIGURE OUTPUT ${base}.unit.cc CONTENT [[
#include "agent/schema/@stem@.pb.h"
#define schemas schemas_@stem@
#define file_default_instances file_default_instances_@stem@
#include "agent/schema/@stem@.pb.cc"
#undef schemas
#undef file_default_instances
]])
  list(APPEND schema_sources ${base}.unit.cc ${base}.h)
endforeach()

if(STEPPE_PLAIN_TREE)
  list(FILTER schema_sources INCLUDE REGEX "\\.h$")
  add_library(agent_schema_messages STATIC ${schema_sources} ${CMAKE_BINARY_DIR}/empty.cc)
  target_link_libraries(agent_schema_messages PUBLIC ${STEPPE_PLAIN_TREE}/agent/schema/libagent_schema_messages.a)
else()
  add_library(agent_schema_messages STATIC ${schema_sources})
  set_target_properties(agent_schema_messages PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 10)
  steppe_precompile_own(agent_schema_messages <google/protobuf/descriptor.pb.h> <google/protobuf/map_entry.h>
                        <google/protobuf/map_field_inl.h> <google/protobuf/wire_format.h>)
endif()
target_compile_options(agent_schema_messages PRIVATE -w $<$<CONFIG:Release,RelWithDebInfo>:-O1>
                       $<$<STREQUAL:${STEPPE_TREE},asan>:-fno-sanitize=all>)
target_include_directories(agent_schema_messages PUBLIC ${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR})
steppe_system(protobuf_library protobuf)
target_link_libraries(agent_schema_messages PUBLIC ${protobuf_library} Threads::Threads)

steppe_room(agent/schema HOT ROOMS init/base init/json SYSTEM agent_schema_messages)
