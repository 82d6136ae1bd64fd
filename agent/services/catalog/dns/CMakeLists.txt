# The catalogue as DNS, and the forwarding of all other names. It is a small program of its own, so this room uses neither
# the schema nor std::format (decision 0110).
steppe_room(agent/services/catalog/dns HOT ROOMS init/base init/frame init/io init/sys/kernel TEST_ROOMS tests/sim)
steppe_fuzz(fuzz_dns SOURCES dns_fuzz.cc ROOMS agent/services/catalog/dns)

# The portable agent carries the static one. The others share their C library with it, which is half of its memory.
foreach(kind shared static)
  steppe_program(steppe-dns-${kind} SOURCES dns_main.cc ROOMS agent/services/catalog/dns)
  set_target_properties(steppe-dns-${kind} PROPERTIES EXCLUDE_FROM_ALL ON OUTPUT_NAME steppe-dns
                        RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/${kind})
  if(STEPPE_TREE STREQUAL "release")
    target_link_options(steppe-dns-${kind} PRIVATE -s -Wl,--as-needed)
  endif()
endforeach()
set_target_properties(steppe-dns-static PROPERTIES STEPPE_PORTABLE ON)
# -nostdlib++ and the library by name, since -static-libstdc++ asks for shared libraries after it.
target_link_options(steppe-dns-static PRIVATE -static-pie -nostdlib++ -Wno-unused-command-line-argument)
target_link_libraries(steppe-dns-static PRIVATE stdc++)
