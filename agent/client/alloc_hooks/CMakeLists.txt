# An allocation's hooks, one pair of files each. agent/client/hook_list.cc puts them in order.
steppe_room(agent/client/alloc_hooks
  ROOMS agent/services/catalog agent/client/containers agent/client/context agent/client/hooks agent/client/lifecycle
        agent/client/services agent/model agent/model/groups agent/schema drivers/api init/base init/io
  TEST_ROOMS tests/sim)
