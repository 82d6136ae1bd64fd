# Bytes by URL: downloaded, verified and unpacked in a confined child process.
steppe_room(agent/fetch
  ROOMS agent/fetch/cache agent/lib/content_names agent/lib/sigv4 agent/lib/resolver agent/tls agent/lib/http_message agent/lib/url init/archive init/base init/frame init/io init/sys/bulk init/sys/kernel
  SYSTEM crypto ssl
  TEST_ROOMS tests/sim
  TEST_SYSTEM bz2 lzma z zstd)
if(TARGET agent_fetch_test)
  add_dependencies(agent_fetch_test steppe-client-child)
endif()
steppe_fuzz(fuzz_artifact_source SOURCES artifact_sources_fuzz.cc ROOMS agent/fetch)
steppe_fuzz(fuzz_artifact_note SOURCES artifact_note_fuzz.cc ROOMS agent/fetch)
