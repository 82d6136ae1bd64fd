# The web UI: its sources are in src/, and the C++ here serves what they are built into (README.md).
steppe_room(agent/ui ROOMS agent/http init/base init/io init/json SYSTEM z)

# A partial tree links this room's library from the release tree.
if(NOT STEPPE_PLAIN_TREE)
  file(GLOB_RECURSE page_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/src/*)
  set(embedded ${CMAKE_CURRENT_BINARY_DIR}/embedded_assets.cc)
  add_custom_command(OUTPUT ${embedded}
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/build ${embedded}
    DEPENDS ${page_sources} build embed.js index.html package-lock.json tsconfig.json vite.config.js
    COMMENT "Building the web UI (npm)" VERBATIM)
  target_sources(agent_ui PRIVATE ${embedded})
  set_source_files_properties(${embedded} PROPERTIES
    SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON COMPILE_OPTIONS -Wno-overlength-strings)
endif()
