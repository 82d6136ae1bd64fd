#include "agent/volumes/sets/restore_sources.h"

#include <algorithm>
#include <cctype>
#include <format>
#include <functional>

#include "agent/model/group_data.h"

namespace steppe::volumes {
namespace {

// Only the node knows to which host path such a volume is bound, and tells it in a moment.
Result<> check_not_bound(const schema::HomeData& data, std::string_view space) {
  const bool has_usual_path = data.path().empty() || data.path().ends_with(std::format("/{}/{}", space, data.name()));
  if (data.kind() != model::kNamedVolume || has_usual_path) return {};
  return {
      Code::kInvalid,
      std::format("volume {} binds a host path: restore it beside the present data, and copy the files", data.name())};
}

std::string as_volume_name(std::string name) {
  constexpr size_t kMaxLength = 100;
  const auto is_plain = [](unsigned char c) { return c < 0x80 && std::isalnum(c) != 0; };
  name.erase(name.begin(), std::ranges::find_if(name, is_plain));
  std::ranges::replace_if(name, [&](unsigned char c) { return !is_plain(c) && c != '-' && c != '.'; }, '_');
  return name.empty() ? "volume" : name.substr(0, kMaxLength);
}

}  // namespace

bool RestoreSources::corresponds(const schema::HomeData& saved, const schema::HomeData& data) const {
  if (is_same_data(saved, data)) return true;
  return !from_job.empty() && saved.kind() == data.kind() && saved.name().starts_with(from_job + "_") &&
         manifest.instance().job_id() + saved.name().substr(from_job.size()) == data.name();
}

Result<> RestoreSources::take(schema::BackupSource source, const schema::MomentManifest& saved) {
  for (const schema::LeftOutVolume& volume : saved.left_out()) {
    const auto is_it = [&](const schema::MomentVolume& one) { return corresponds(volume.data(), one.data()); };
    if (takes_others || std::ranges::any_of(wanted, is_it)) left_out.push_back(describe_left_out_volume(volume));
  }

  const bool is_only_pair = !from_job.empty() && sources.empty() && wanted.size() == 1 && untouched.empty() &&
                            saved.volumes_size() == 1 && saved.left_out().empty();
  for (const schema::MomentVolume& volume : saved.volumes()) {
    const auto place = std::ranges::find_if(wanted, [&](const schema::MomentVolume& one) {
      return is_only_pair || corresponds(volume.data(), one.data());
    });
    const bool is_untouched = std::ranges::any_of(untouched, std::bind_front(is_same_data, volume.data()));
    if (place == wanted.end() && (!takes_others || is_untouched)) continue;
    if (std::ranges::contains(originals, volume.directory(), &schema::MomentVolume::directory)) continue;

    schema::MomentVolume& taken = *manifest.add_volumes() = volume;
    if (place != wanted.end() && !from_job.empty()) {
      if (!takes_others) STEPPE_TRY_VOID(check_not_bound(place->data(), manifest.instance().namespace_()));
      *taken.mutable_data() = place->data();
      taken.set_host_volume(place->host_volume());
      taken.clear_bound_path();
    }
    if (place != wanted.end()) wanted.erase(place);
    originals.push_back(volume);
    source.add_directories(volume.directory());
  }
  takes_others = false;
  if (source.directories().empty()) return {};

  is_one_whole_backup = sources.empty() && from_job.empty() && source.directories_size() == saved.volumes_size();
  if (sources.empty()) {
    manifest.set_id(source.backup().id());
    manifest.set_node_id(saved.node_id());
    manifest.set_node_name(saved.node_name());
    manifest.set_taken_at(saved.taken_at());
  }
  sources.push_back(std::move(source));
  return {};
}

void RestoreSources::rename_beside() {
  is_one_whole_backup = false;
  std::vector<std::string> names;
  for (schema::MomentVolume& volume : *manifest.mutable_volumes()) {
    std::string name = std::format("{}-{:.8}", as_volume_name(volume.data().name()), manifest.id());
    if (std::ranges::contains(names, name)) name += std::format("-{}", names.size());
    names.push_back(name);

    volume.clear_bound_path();
    volume.clear_host_volume();
    volume.clear_data();
    volume.mutable_data()->set_kind(model::kNamedVolume);
    volume.mutable_data()->set_name(std::move(name));
  }
}

std::string describe_left_out_volume(const schema::LeftOutVolume& volume) {
  return std::format("{} {}: {:.300}", volume.data().kind(), volume.data().name(), volume.error());
}

}  // namespace steppe::volumes
