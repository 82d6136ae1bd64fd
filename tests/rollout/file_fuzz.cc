// A rollout's file, from its text to what the rules ask of it.
#include <string>

#include "agent/cli/rollout/rollout_settings.h"
#include "agent/os/rollout/spec.h"
#include "init/base/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace steppe;
  Result<schema::RolloutSpec> spec = cli::parse_rollout_file("f.hcl", std::string(data, data + size));
  if (!spec.ok() || !rollout::complete_spec(*spec).ok()) return 0;
  STEPPE_ASSERT(rollout::amount_of(spec->max_unavailable(), 10'000) >= 1);
  for (const std::string& wave : spec->waves()) STEPPE_ASSERT(rollout::amount_of(wave, 10'000) >= 1);
  (void)rollout::window_is_open(*spec, WallTime{1'800'000'000'000'000'000});
  STEPPE_ASSERT(rollout::complete_spec(*spec).ok());
  return 0;
}
