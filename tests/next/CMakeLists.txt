# The agent of the next cluster version: what a cluster goes through when it is upgraded and taken back.
if(STEPPE_TREE STREQUAL "release")
  steppe_program(steppe-next SOURCES ${CMAKE_SOURCE_DIR}/agent/main/variant_main.cc next_version.cc
                 ROOMS agent/main SYSTEM steppe_main)
  target_link_options(steppe-next PRIVATE -Wl,--wrap=_ZN6steppe5state22newest_cluster_versionEv)
endif()
