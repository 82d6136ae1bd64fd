# Renders template blocks.
steppe_room(agent/client/templates
  ROOMS agent/client/context agent/lib/gotemplate agent/jobspec/template_library agent/schema agent/lib/sockaddr init/base
        init/io init/json init/sys/device)
steppe_fuzz(fuzz_env_file SOURCES env_file_fuzz.cc ROOMS agent/client/templates)
