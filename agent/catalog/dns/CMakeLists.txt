# The catalogue as DNS, and the forwarding of all other names. It is a small program of its own, so this room uses neither
# the schema nor std::format (decision 0110).
steppe_room(agent/catalog/dns HOT ROOMS init/base init/frame init/io init/sys/kernel TEST_ROOMS tests/sim)
steppe_fuzz(fuzz_dns SOURCES dns_fuzz.cc ROOMS agent/catalog/dns)

steppe_program(steppe-dns SOURCES dns_main.cc ROOMS agent/catalog/dns)
set_target_properties(steppe-dns PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR})
if(STEPPE_TREE STREQUAL "release")
  # -nostdlib++ and the library by name, since -static-libstdc++ asks for shared libraries after it.
  target_link_options(steppe-dns PRIVATE -static-pie -nostdlib++ -s -Wno-unused-command-line-argument)
  target_link_libraries(steppe-dns PRIVATE stdc++)
endif()
