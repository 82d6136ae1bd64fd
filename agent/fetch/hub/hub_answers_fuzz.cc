// The Hub, or a mirror of it, may answer anything.
#include <cstddef>
#include <cstdint>

#include "agent/fetch/hub/hub_answers.h"
#include "agent/model/hub/model_files.h"
#include "init/base/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace hub = steppe::hub;
  const std::string text(data, data + size);
  if (const auto commit = hub::read_commit(text); commit.ok()) STEPPE_ASSERT(hub::is_commit(*commit));
  if (const auto files = hub::read_listing(text); files.ok()) {
    for (const hub::ListedFile& file : *files) STEPPE_ASSERT(!file.path.empty());
  }

  const std::string query = hub::next_page_query(text);
  STEPPE_ASSERT(query.empty() || query.starts_with('?'));
  return 0;
}
