# Asks Hugging Face which files a model has, in a confined child process.
steppe_room(agent/fetch/hub
  ROOMS agent/fetch agent/lib/document agent/lib/resolver agent/lib/url agent/model/hub agent/schema agent/tls init/base
        init/io init/sys/kernel
  SYSTEM crypto)
steppe_fuzz(fuzz_hub_answers SOURCES hub_answers_fuzz.cc ROOMS agent/fetch/hub)
