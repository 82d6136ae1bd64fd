// An artifact's source comes with a job: any text is planned or refused, and none makes git read a file or an option.
#include <cstddef>
#include <cstdint>

#include "agent/fetch/artifact_plan.h"
#include "init/base/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  steppe::client::ArtifactFetcher::Request request;
  request.source.assign(data, data + size);
  request.mode = "any";
  const auto plan = steppe::client::ArtifactPlan::make(request);
  if (!plan.ok()) return 0;
  if (const auto& git = plan->git) STEPPE_ASSERT(plan->url.scheme.starts_with("http") && !git->ref.starts_with('-'));
  return 0;
}
