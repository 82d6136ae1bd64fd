// Manifests and names, as whoever may push or submit a job sends them.
#include "agent/lib/content_names/content_names.h"
#include "agent/server/content/manifests.h"
#include "init/base/assert.h"

using namespace steppe::content;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string text(reinterpret_cast<const char*>(data), size);
  if (const auto manifest = describe_manifest(text, ""); manifest.ok()) {
    for (const std::string& digest : manifest->row.references()) STEPPE_ASSERT(is_digest(digest));
  }

  const auto name = ArtifactName::parse("steppe://sha256:" + std::string(64, 'a') + "/" + text);
  if (name.ok()) STEPPE_ASSERT(ArtifactName::parse(name->text()).value_or(ArtifactName()) == *name);
  if (is_repository(text)) STEPPE_ASSERT(!text.contains("..") && !text.starts_with('/'));
  (void)is_local_path(text);
  return 0;
}
