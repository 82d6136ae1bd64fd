#include "agent/model/updates/downloads.h"

#include <algorithm>
#include <string_view>

#include "agent/model/pinned_image.h"
#include "agent/schema/job.pb.h"

namespace steppe::model {
namespace {

// The same text may name another image by the time of the update.
bool may_have_moved(std::string_view image) {
  const std::string_view name = image.substr(image.rfind('/') + 1);
  return image.contains("${") || !name.contains(':') || name.ends_with(":latest");
}

}  // namespace

bool needs_downloads(const schema::TaskGroup& before, const schema::TaskGroup& after) {
  return std::ranges::any_of(after.tasks(), [&](const schema::Task& task) {
    if (!task.artifacts().empty()) return true;

    const std::string image = image_of(task);
    if (image.empty()) return false;
    const auto has_digest = [&](const schema::Task& old) {
      return old.image_pin().digest() == task.image_pin().digest();
    };
    return may_have_moved(image) || std::ranges::none_of(before.tasks(), has_digest) ||
           task.config().contains("force_pull") || !std::ranges::contains(before.tasks(), image, image_of);
  });
}

}  // namespace steppe::model
