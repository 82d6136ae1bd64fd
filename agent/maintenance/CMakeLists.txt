# What answers for a machine that has no configuration yet: one document is taken, over TLS, by a code that the console shows.
steppe_room(agent/maintenance ROOMS agent/lib/http_message init/base init/io init/json init/hcl init/machine init/machine/network init/sys/kernel agent/http agent/config agent/config/setup agent/tls
  agent/cluster/enrollment agent/schema agent/cluster/server_files init/sys/device)

# The files of the set-up page, as string constants. A partial tree links this room's library from the release tree.
if(NOT STEPPE_PLAIN_TREE)
  foreach(kind html css js)
    file(READ ${CMAKE_CURRENT_SOURCE_DIR}/page/setup.${kind} setup_${kind})
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS page/setup.${kind})
  endforeach()
  configure_file(page/files.cc.in page_files.cc @ONLY)
  target_sources(agent_maintenance PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/page_files.cc)
  set_source_files_properties(${CMAKE_CURRENT_BINARY_DIR}/page_files.cc PROPERTIES
    SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
endif()
