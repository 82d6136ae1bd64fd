#include "agent/os/profiles/library.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"

namespace steppe::profiles {

std::string text_id(const std::string& name, int64_t version) { return std::format("{}/{}", name, version); }

const schema::Profile* find_profile(const std::vector<schema::Profile>& profiles, std::string_view name) {
  const auto found = std::ranges::find(profiles, name, &schema::Profile::name);
  return found == profiles.end() ? nullptr : &*found;
}

const schema::ProfileVersion* find_version(const schema::Profile& profile, int64_t version) {
  const auto found = std::ranges::find(profile.versions(), version, &schema::ProfileVersion::version);
  return found == profile.versions().end() ? nullptr : &*found;
}

std::string stamp_of(const Layers& layers) {
  std::vector<std::string> parts;
  for (const Layer& layer : layers) {
    const std::string& id = layer.version->settings_id();
    if (!id.empty()) parts.push_back(layer.profile->name() + "@" + id);
  }
  return join(parts, ",");
}

Result<Layers> layers_of(const std::vector<schema::Profile>& profiles, std::string_view stamp) {
  Layers layers;
  if (stamp.empty()) return layers;

  for (const std::string_view part : split(stamp, ',')) {
    const std::vector<std::string_view> words = split(part, '@');
    Layer layer{find_profile(profiles, words.front()), nullptr};
    if (layer.profile == nullptr) return Error(Code::kNotFound, std::format("there is no profile {}", words.front()));

    // Several versions may have these settings. The target's selectors count before theirs.
    const schema::ProfileVersion* target = rollout::target_version(*layer.profile);
    for (const schema::ProfileVersion& version : layer.profile->versions()) {
      if (version.settings_id() != words.back()) continue;
      layer.version = &version;
      if (&version == target) break;
    }
    if (layer.version == nullptr) return Error(Code::kNotFound, std::format("the settings {} are gone", part));
    layers.push_back(layer);
  }
  return layers;
}

Result<std::string> Library::text(const Layer& layer) const {
  return open_(text_id(layer.profile->name(), layer.version->version()));
}

Result<const Content*> Library::content(const Layer& layer) {
  const std::string id = text_id(layer.profile->name(), layer.version->version());
  if (!read_.contains(id)) {
    STEPPE_TRY(std::string stored, open_(id));
    STEPPE_TRY(Content read, read_content(layer.profile->name(), {layer.version->file(), std::move(stored)}));
    add(id, std::move(read));
  }
  return &read_.at(id);
}

Result<std::string> Library::merged(const Layers& layers) {
  machine::SettingsTree all;
  for (const Layer& layer : layers) {
    STEPPE_TRY(const Content* one, content(layer));
    machine::merge_settings(all, one->settings);
  }
  return machine::write_settings(all, machine::Origins::kAsComments);
}

}  // namespace steppe::profiles
