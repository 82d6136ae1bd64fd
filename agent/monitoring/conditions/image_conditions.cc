#include "agent/monitoring/conditions/image_conditions.h"

#include <algorithm>

#include "agent/model/image_pins.h"
#include "agent/monitoring/conditions/steps.h"
#include "agent/schema/job.pb.h"
#include "agent/state/settings/cluster_settings.h"

namespace steppe::conditions {
namespace {

constexpr int kMostJobsReadForTags = 1000;

bool has_image_settings(const state::Snapshot& snapshot) {
  return cluster_settings::kPinImages.stored(snapshot).has_value();
}

}  // namespace

bool has_unpinned_tags(const state::Snapshot& snapshot) {
  if (has_image_settings(snapshot)) return false;

  bool found = false;
  int read = 0;
  snapshot.each_job("", state::Order::kForward, [&](const state::JobView& job) {
    if (job.stop() || !job.parent_id().empty()) return true;
    const auto is_tag = [](const std::string& image) { return !image.contains('@'); };
    found = std::ranges::any_of(model::images_of(job.decode()), is_tag);
    return !found && ++read < kMostJobsReadForTags;
  });
  return found;
}

void examine_image_settings(const state::Snapshot& snapshot, Findings& out) {
  if (has_image_settings(snapshot)) return;
  out.add(kImagesNotPinned, "",
          {"a job's version records the tags of its images, so a revert or a new instance may run another build",
           "let versions record digests with " + steps::pin_images() + ", or keep it so with `-pin-images=false`"});
}

}  // namespace steppe::conditions
