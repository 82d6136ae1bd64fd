# The Connect sidecar: a TCP proxy with mutual TLS, run as a task beside a group's own. It is also a small program of its own,
# so this room uses neither the schema nor std::format (decision 0210).
steppe_room(agent/services/proxy ROOMS agent/tls init/base init/io init/json init/sys/kernel TEST_ROOMS agent/schema)
steppe_fuzz(fuzz_exposed_request SOURCES exposed_request_fuzz.cc ROOMS agent/services/proxy)
steppe_fuzz(fuzz_sidecar_files SOURCES sidecar_files_fuzz.cc ROOMS agent/services/proxy)

steppe_program(steppe-proxy SOURCES proxy_main.cc ROOMS agent/services/proxy)
set_target_properties(steppe-proxy PROPERTIES EXCLUDE_FROM_ALL ON RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR})
if(STEPPE_TREE STREQUAL "release")
  target_link_options(steppe-proxy PRIVATE -s -Wl,--as-needed)
endif()
