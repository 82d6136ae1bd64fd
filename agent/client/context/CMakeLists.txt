# What all allocations of a node share: settings, directories, the task environment.
steppe_room(agent/client/context
  ROOMS agent/fetch/cache agent/model/disks agent/model/groups init/sys/access
        agent/client/store agent/model agent/schema drivers/api init/base init/io agent/model/settings init/sys/kernel
        agent/jobspec init/hcl)
steppe_fuzz(fuzz_config_expressions SOURCES config_expressions_fuzz.cc ROOMS agent/client/context)
