# The program with one part of the containment taken out, for containment_mutants.sh. Not part of `all`: that script has
# them linked, which is all there is to build.
set(make_driver _ZN6steppe4exec11make_driverESt10shared_ptrIKNS_8executor4HostEENS0_7OptionsE)
foreach(part seccomp namespaces pivot)
  steppe_program(steppe-without-${part} SOURCES containment_mutant.cc ${CMAKE_SOURCE_DIR}/agent/main/variant_main.cc
                 ROOMS agent/main SYSTEM steppe_main)
  set_target_properties(steppe-without-${part} PROPERTIES EXCLUDE_FROM_ALL ON)
  target_compile_definitions(steppe-without-${part} PRIVATE STEPPE_WITHOUT_${part} STEPPE_MAKE_DRIVER="${make_driver}")
  target_link_options(steppe-without-${part} PRIVATE -Wl,--wrap=${make_driver})
endforeach()
