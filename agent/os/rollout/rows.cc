#include "agent/os/rollout/rows.h"

#include <algorithm>
#include <format>

#include "agent/os/rollout/rules.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::rollout {
namespace {

constexpr size_t kShortestDigest = 6;

}  // namespace

std::vector<schema::Image> stored_images(const state::Snapshot& snapshot) {
  std::vector<schema::Image> all = tables::kImages.list(snapshot);
  std::ranges::stable_sort(all, std::greater(), &schema::Image::publish_time);
  return all;
}

endpoint::Outcome<schema::Image> find_image(const state::Snapshot& snapshot, std::string_view name) {
  std::vector<schema::Image> found = stored_images(snapshot);
  const std::string digits = lower(name.starts_with("sha256:") ? name.substr(7) : name);
  std::erase_if(found, [&](const schema::Image& image) {
    return image.version() != name && (digits.size() < kShortestDigest || !image.digest().starts_with(digits));
  });
  if (found.size() == 1) return std::move(found.front());
  if (found.empty()) {
    return endpoint::Failure(
        404, Code::kNotFound,
        std::format("no image \"{}\" is published: `steppe image publish FILE` does that, `image list` shows them",
                    name));
  }
  std::vector<std::string> each;
  each.reserve(found.size());
  for (const schema::Image& image : found) each.push_back(image.digest().substr(0, 12) + " for " + image.arch());
  return endpoint::bad_request(std::format("several images are \"{}\": name one of {}", name, join(each, ", ")));
}

endpoint::Outcome<std::vector<schema::Image>> find_images(const state::Snapshot& snapshot, std::string_view name) {
  std::vector<schema::Image> found = stored_images(snapshot);
  std::erase_if(found, [&](const schema::Image& image) { return image.version() != name; });
  std::ranges::sort(found, std::greater(), &schema::Image::arch);
  if (found.size() > 1 && std::ranges::adjacent_find(found, {}, &schema::Image::arch) == found.end()) return found;

  STEPPE_TRY(schema::Image only, find_image(snapshot, name));
  return std::vector{std::move(only)};
}

bool rolls_out(const schema::Rollout& rollout, const std::string& digest) {
  return rollout.digest() == digest || std::ranges::contains(rollout.other_digests(), digest);
}

std::vector<schema::Rollout> stored_rollouts(const state::Snapshot& snapshot) {
  std::vector<schema::Rollout> all = tables::kRollouts.list(snapshot);
  std::ranges::stable_sort(all, std::greater(), &schema::Rollout::create_index);
  return all;
}

std::optional<schema::Rollout> open_rollout(const state::Snapshot& snapshot) {
  std::vector<schema::Rollout> all = stored_rollouts(snapshot);
  const auto found = std::ranges::find_if(all, is_open);
  return found == all.end() ? std::nullopt : std::optional(std::move(*found));
}

endpoint::Outcome<schema::Rollout> find_rollout(const state::Snapshot& snapshot, std::string_view name) {
  std::vector<schema::Rollout> found = stored_rollouts(snapshot);
  if (name != "latest") std::erase_if(found, [&](const schema::Rollout& one) { return !one.id().starts_with(name); });
  if (found.empty()) return endpoint::not_found("rollout");
  if (found.size() > 1 && name != "latest") {
    return endpoint::bad_request(std::format("the ids of {} rollouts begin with \"{}\"", found.size(), name));
  }
  return std::move(found.front());
}

std::vector<schema::RolloutNode> stored_members(const state::Snapshot& snapshot, std::string_view rollout_id) {
  std::vector<schema::RolloutNode> all = tables::kRolloutNodes.list(snapshot, member_key(rollout_id, ""));
  std::ranges::stable_sort(all, {}, &schema::RolloutNode::position);
  return all;
}

}  // namespace steppe::rollout
