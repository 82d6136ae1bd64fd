# A task's hooks, one pair of files each. agent/client/hook_list.cc puts them in order.
steppe_room(agent/client/task_hooks
  ROOMS agent/model/hub agent/model/ports agent/model/updates agent/volumes/seeds
        agent/model/standby agent/client/containers agent/client/context agent/client/devices agent/client/hooks agent/client/lifecycle
        agent/client/link agent/client/services agent/client/task_sources agent/client/templates agent/fetch
        agent/fetch/cache agent/lib/sigv4 init/sys/bulk
        agent/lib/gotemplate agent/model agent/services/providers agent/services/proxy agent/schema drivers/api init/base init/io
        agent/model/groups agent/model/settings init/sys/kernel
  TEST_ROOMS tests/sim)
