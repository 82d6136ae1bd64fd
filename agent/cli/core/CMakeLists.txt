# What all commands share: flags, the HTTP client, tables, lookups by prefix.
steppe_room(agent/cli/core
  ROOMS agent/model/schedule agent/model/advice agent/model/updates
        agent/model/node_names
        agent/config agent/lib/gotemplate agent/jobspec/template_library agent/http agent/model agent/schema agent/tls agent/lib/url init/base
        agent/cluster/connections agent/cluster/discover agent/http/command_link init/hcl init/io init/json init/sys/device init/sys/kernel init/upgrade)
