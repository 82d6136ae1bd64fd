# The agent carries the program steppe-proxy in its own file.
set(folder ${CMAKE_BINARY_DIR}/agent/services/proxy)
set_source_files_properties(program/embedded.c PROPERTIES OBJECT_DEPENDS ${folder}/steppe-proxy COMPILE_OPTIONS -Wa,-I${folder})
add_library(agent_proxy_program STATIC EXCLUDE_FROM_ALL program/embedded.c)
add_dependencies(agent_proxy_program steppe-proxy)
# The compiler cache does not see the file that the assembler includes.
set_target_properties(agent_proxy_program PROPERTIES C_COMPILER_LAUNCHER "")

steppe_room(agent/services/proxy/launch ROOMS init/base init/sys/kernel SYSTEM agent_proxy_program)
