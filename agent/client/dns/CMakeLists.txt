# The agent carries the program steppe-dns in its own file.
foreach(kind shared static)
  set(folder ${CMAKE_BINARY_DIR}/agent/services/catalog/dns/${kind})
  set(source ${CMAKE_CURRENT_BINARY_DIR}/embedded_${kind}.c)
  configure_file(program/embedded.c ${source} COPYONLY)
  set_source_files_properties(${source} PROPERTIES OBJECT_DEPENDS ${folder}/steppe-dns COMPILE_OPTIONS -Wa,-I${folder})
  add_library(agent_client_dns_${kind} STATIC EXCLUDE_FROM_ALL ${source})
  add_dependencies(agent_client_dns_${kind} steppe-dns-${kind})
  # The compiler cache does not see the file that the assembler includes.
  set_target_properties(agent_client_dns_${kind} PROPERTIES C_COMPILER_LAUNCHER "")
endforeach()
add_library(agent_client_dns_program INTERFACE)
target_link_libraries(agent_client_dns_program INTERFACE
                      $<IF:$<BOOL:$<TARGET_PROPERTY:STEPPE_PORTABLE>>,agent_client_dns_static,agent_client_dns_shared>)

# The agent's side of the DNS process: its start, its sockets, and what it is told.
steppe_room(agent/client/dns ROOMS agent/client/network agent/lib/resolver
        agent/services/catalog agent/services/catalog/dns agent/schema init/base init/io init/sys/kernel
            SYSTEM agent_client_dns_program)
