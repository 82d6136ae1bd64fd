// The keys of `x-steppe` that are job settings.
#include <algorithm>
#include <format>

#include "agent/compose/service.h"
#include "agent/model/settings/job_settings.h"
#include "init/base/text.h"

namespace steppe::compose {
namespace {

using job_settings::Setting;

// The groups of a project are copied as one.
bool is_for_whole_project(const Setting& setting) {
  return setting.places == job_settings::kJob || &setting == &job_settings::kStandby ||
         &setting == &job_settings::kStandbyPause || &setting == &job_settings::kFailover ||
         &setting == &job_settings::kFailoverLoss;
}

// The file names its volumes without the project's prefix.
std::string cache_patterns(Translator& all, Keys& keys, const Node& value) {
  const std::string written = value.is_list() ? join(keys.texts(value.key), ",") : keys.text(value.key);
  std::set<std::string> patterns;
  for (const std::string_view entry : split(written, ',')) {
    std::string pattern(trim(entry));
    if (pattern.size() > 2 && pattern.ends_with('/')) pattern.pop_back();
    if (pattern.empty()) continue;

    const auto volume = all.volume_names.find(pattern);
    if (volume != all.volume_names.end()) patterns.insert(volume->second);
    else if (pattern.starts_with('/') || pattern.contains('*')) patterns.insert(pattern);
    else
      all.report.refuse(
          value,
          std::format("no volume \"{}\" is mounted: write a mount's source, or a path in the container", pattern));
  }
  return join({patterns.begin(), patterns.end()}, ", ");
}

// Returns the text for `meta`, or "".
std::string setting_text(Translator& all, Keys& keys, const Setting& setting, const Node& value) {
  if (&setting == &job_settings::kPrivatePorts && value.is_list()) return join(keys.texts(value.key), ",");

  std::string text = &setting == &job_settings::kCache ? cache_patterns(all, keys, value) : keys.text(value.key);
  if (text.empty()) return text;

  // YAML 1.1 has these words for a switch.
  if (setting.type.is_switch && (lower(text) == "yes" || lower(text) == "no"))
    text = lower(text) == "yes" ? "on" : "off";
  if (!setting.parse(text).ok()) all.report.refuse(value, "write " + job_settings::describe(setting.type));
  if (value.is_private && setting.places == job_settings::kTask)
    all.report.note(value, "whoever may read the job sees the variable's value; write $$NAME for the container's own");
  return text;
}

const Node* take_setting(Keys& keys, const Setting& setting) {
  return setting.author == job_settings::Author::kJobOrComposeFile ? keys.take(setting.name()) : nullptr;
}

}  // namespace

void read_project_settings(Translator& all, Keys& keys, HclBlock& meta) {
  for (const Setting* setting : job_settings::kAll) {
    const Node* value = take_setting(keys, *setting);
    if (value == nullptr) continue;

    const std::string text = setting_text(all, keys, *setting, *value);
    if ((setting->places & job_settings::kJob) == 0) all.report.refuse(*value, "move it to the x-steppe of a service");
    else if (!text.empty()) meta.set_text(setting->key, text);
  }
}

void read_service_settings(Translator& all, Service& service, Keys& keys) {
  for (const Setting* setting : job_settings::kAll) {
    const Node* value = take_setting(keys, *setting);
    const std::string text = value == nullptr ? "" : setting_text(all, keys, *setting, *value);
    if (value == nullptr || text.empty()) continue;

    if (is_for_whole_project(*setting)) all.report.refuse(*value, "move it to the x-steppe at the top of the file");
    else if ((setting->places & job_settings::kTask) != 0) service.meta.set_text(setting->key, text);
    else if (service.name == service.group) service.group_settings[setting->key] = text;
    else all.report.refuse(*value, "it holds for all services that share a network: move it to " + service.group);
  }
}

}  // namespace steppe::compose
