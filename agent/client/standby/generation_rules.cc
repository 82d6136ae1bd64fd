#include "agent/client/standby/generation_rules.h"

#include <algorithm>
#include <functional>

#include "agent/volumes/moment/manifest_file.h"

namespace steppe::client {
namespace {

constexpr Bytes kSmallestShrinkage = Bytes::kib(16);

bool volume_has_shrunk(const schema::MomentVolume& before, const schema::MomentVolume& after) {
  const uint64_t had = before.content_bytes(), has = after.content_bytes();
  if (before.has_files() && !after.has_files()) return true;
  return has == 0 ? had > 0 : has < had / 2 && had - has >= kSmallestShrinkage.count;
}

bool leaves_out(const schema::MomentManifest& moment, const std::string& directory) {
  return std::ranges::any_of(moment.left_out(), [&](const schema::LeftOutVolume& part) {
    return volumes::moment_directory_name(part.data()) == directory;
  });
}

// `newest` is about to get a generation.
void release_older(Generations& kept, const schema::MomentVolume& newest) {
  const std::string& name = newest.directory();
  const schema::MomentVolume* largest = nullptr;
  for (const schema::Generation& generation : kept) {
    const schema::MomentVolume* its = volume_in(generation.moment(), name);
    if (its == nullptr || !std::ranges::contains(generation.kept_for(), name) || !volume_has_shrunk(*its, newest))
      continue;
    if (largest == nullptr || its->content_bytes() >= largest->content_bytes()) largest = its;
  }

  for (schema::Generation& generation : kept) {
    if (volume_in(generation.moment(), name) == largest) continue;
    auto& names = *generation.mutable_kept_for();
    names.erase(std::remove(names.begin(), names.end(), name), names.end());
  }
}

}  // namespace

const schema::MomentVolume* volume_in(const schema::MomentManifest& moment, const std::string& directory) {
  const auto found = std::ranges::find(moment.volumes(), directory, &schema::MomentVolume::directory);
  return found == moment.volumes().end() ? nullptr : &*found;
}

bool has_expired(const schema::Generation& generation, WallTime now) {
  return generation.kept_until() != 0 && generation.kept_until() <= now.unix_ns;
}

Generations generations_after(Generations kept, const schema::MomentManifest& previous,
                              const schema::MomentManifest& next, Succession why, WallTime now) {
  schema::Generation added;
  *added.mutable_moment() = previous;
  for (const schema::MomentVolume& volume : previous.volumes()) {
    const schema::MomentVolume* after = volume_in(next, volume.directory());
    const bool has_lost =
        leaves_out(next, volume.directory()) || (after != nullptr && volume_has_shrunk(volume, *after));
    if (!has_lost && why == Succession::kRefreshed) continue;

    if (why == Succession::kRefreshed) release_older(kept, volume);
    added.add_kept_for(volume.directory());
  }
  kept.push_back(std::move(added));

  for (schema::Generation& generation : kept) {
    if (std::ranges::any_of(generation.kept_for(), std::bind_front(leaves_out, std::cref(next))))
      generation.clear_kept_until();
    else if (generation.kept_until() == 0) generation.set_kept_until((now + kGenerationLifetime).unix_ns);
  }
  std::erase_if(kept, [&](const schema::Generation& one) { return one.kept_for().empty() || has_expired(one, now); });
  return kept;
}

}  // namespace steppe::client
