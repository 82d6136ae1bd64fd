# Wires the subjects below it into one server, and starts their leader duties.
steppe_room(agent/server
  ROOMS agent/server/settings agent/server/fleets
        agent/state/edge
        agent/server/homes agent/server/standby agent/server/sweeper
        agent/server/services
        agent/endpoint agent/schema agent/server/access agent/server/core agent/server/events agent/server/jobs
        agent/server/keyring agent/server/nodes agent/server/scheduling agent/server/tenancy agent/state init/base
        init/io agent/server/volumes
  TEST_ROOMS agent/lib/cipher agent/model tests/sim)

# The one-server cluster of test_cluster.h, for the tests of other rooms.
if(BUILD_TESTING)
  add_library(agent_server_test_cluster STATIC test_cluster_test.cc)
  target_compile_options(agent_server_test_cluster PRIVATE ${STEPPE_TEST_OPTIONS})
  target_link_libraries(agent_server_test_cluster PUBLIC agent_server tests_sim GTest::gtest)
endif()
