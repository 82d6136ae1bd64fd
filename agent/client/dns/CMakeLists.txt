# The agent carries the program steppe-dns in its own file.
set(dns_folder ${CMAKE_BINARY_DIR}/agent/catalog/dns)
add_library(agent_client_dns_program STATIC program/embedded.c)
add_dependencies(agent_client_dns_program steppe-dns)
set_source_files_properties(program/embedded.c PROPERTIES OBJECT_DEPENDS ${dns_folder}/steppe-dns
                            COMPILE_OPTIONS -Wa,-I${dns_folder})

# The agent's side of the DNS process: its start, its sockets, and what it is told.
steppe_room(agent/client/dns ROOMS agent/catalog agent/catalog/dns agent/schema init/base init/io init/sys/kernel
            SYSTEM agent_client_dns_program)
