#include <cstdint>
#include <string_view>

#include "agent/fetch/artifact_note.h"
#include "init/base/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using steppe::client::ArtifactNote;
  const auto note = ArtifactNote::decode({reinterpret_cast<const char*>(data), size});
  if (note.ok()) STEPPE_ASSERT(ArtifactNote::decode(note->encode()).ok());
  return 0;
}
