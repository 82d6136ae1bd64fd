#include "agent/compose/current_secrets.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::compose {
namespace {

// Each costs a translation.
constexpr size_t kMaxEnvTrials = 32;

using ItemPlace = std::pair<std::string, std::string>;  // a variable's path, and an item

const std::string* value_at(const ServiceSecrets& secrets, const ItemPlace& place) {
  const auto items = secrets.find(place.first);
  if (items == secrets.end()) return nullptr;
  const auto found = items->second.find(place.second);
  return found == items->second.end() ? nullptr : &found->second;
}

std::string place_text(const ItemPlace& place) {
  return std::format("{} of the service {}", place.second, place.first.substr(place.first.rfind('/') + 1));
}

std::set<ItemPlace> differing_items(const ServiceSecrets& written, const ServiceSecrets& current) {
  std::set<ItemPlace> places;
  for (const auto& [path, items] : written) {
    for (const auto& [item, value] : items) {
      const std::string* now = value_at(current, {path, item});
      if (now != nullptr && *now != value) places.emplace(path, item);
    }
  }
  return places;
}

std::vector<EnvEntry> entries_of(const std::string& env) {
  const Variables none;
  return parse_env_file(".env", env, lookup_in(none), EnvFormat::kInterpolated).value_or(EnvFile()).entries;
}

// A value may go on over several lines.
std::string with_entry(std::string_view env, const EnvEntry& entry, std::string_view value, size_t line_count) {
  std::string out;
  size_t number = 0;
  for (const std::string_view line : split(env, '\n')) {
    ++number;
    if (number == entry.line) out += env_line(entry.name, value);
    else if (number < entry.line || number >= entry.line + line_count) out += std::format("{}\n", line);
  }
  out.pop_back();
  return out;
}

// Returns the texts of .env that may turn an item's `written` value into the `current` one.
std::vector<std::string> envs_to_try(const std::string& env, std::string_view written, std::string_view current) {
  std::vector<std::string> texts;
  for (const EnvEntry& entry : entries_of(env)) {
    const size_t at = written.find(entry.value);
    if (entry.value.empty() || at == std::string_view::npos || texts.size() >= kMaxEnvTrials) continue;
    const std::string_view before = written.substr(0, at), after = written.substr(at + entry.value.size());
    if (!current.starts_with(before) || !current.substr(at).ends_with(after)) continue;

    const std::string_view value = current.substr(at, current.size() - at - after.size());
    const auto line_feeds = static_cast<size_t>(std::ranges::count(entry.value, '\n'));
    if (line_feeds > 0) texts.push_back(with_entry(env, entry, value, line_feeds + 1));
    texts.push_back(with_entry(env, entry, value, 1));
  }
  return texts;
}

}  // namespace

ServiceSecrets secrets_read_by(const schema::Job& job, const ServiceSecrets& stored) {
  ServiceSecrets out;
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Task& task : group.tasks()) {
      const std::string path = std::format("nomad/jobs/{}/{}/{}", job.id(), group.name(), task.name());
      // A name sorts before those that begin with it, so an item that the file itself calls A__2 does not replace A.
      for (const std::string& item : items_read_by(task.SerializeAsString())) {
        const std::string* value = value_at(stored, {path, item});
        if (value == nullptr) continue;

        out[path].emplace(item, *value);
        const size_t mark = item.rfind("__");
        if (mark != std::string::npos && parse_uint(item.substr(mark + 2)).ok())
          out[path].emplace(item.substr(0, mark), *value);
      }
    }
  }
  return out;
}

std::vector<std::string> show_current_secrets(PastedFile& source, const TranslateOptions& options,
                                              const ServiceSecrets& current) {
  const Result<Translation> written = translate_pasted(source, options);
  if (!written.ok()) return {};

  const std::set<ItemPlace> changed = differing_items(written->variables, current);
  std::set<ItemPlace> left = changed;
  size_t trials = 0;
  for (const ItemPlace& place : changed) {
    for (std::string& env : envs_to_try(source.env, *value_at(written->variables, place), *value_at(current, place))) {
      if (!left.contains(place) || ++trials > kMaxEnvTrials) break;

      PastedFile tried = source;
      tried.env = std::move(env);
      const Result<Translation> done = translate_pasted(tried, options);
      if (!done.ok() || done->job_text != written->job_text) continue;
      std::set<ItemPlace> still = differing_items(done->variables, current);
      if (still.contains(place) || !std::ranges::includes(left, still)) continue;
      if (entries_of(tried.env).size() != entries_of(source.env).size()) continue;

      source = std::move(tried);
      left = std::move(still);
    }
  }

  std::vector<std::string> notes;
  notes.reserve(left.size());
  for (const ItemPlace& place : left) {
    notes.push_back(
        std::format("{} was set in its variable, to a value that .env does not give. It stays until you "
                    "change that secret here.",
                    place_text(place)));
  }
  return notes;
}

SecretChanges keep_current_secrets(const ServiceSecrets& opened, const ServiceSecrets& current,
                                   ServiceSecrets& edited) {
  SecretChanges out;
  for (const ItemPlace& place : differing_items(edited, current)) {
    std::string& value = edited[place.first][place.second];
    const std::string* before = value_at(opened, place);
    const std::string& now = *value_at(current, place);

    if (before != nullptr && *before == value) {
      value = now;
      out.notes.push_back(place_text(place) + " keeps the value that was set in its variable");
    } else if (before != nullptr && *before != now) {
      out.losses.push_back(place_text(place) + " loses the value that was set in its variable");
    } else {
      out.notes.push_back(place_text(place) + " gets another value");
    }
  }
  return out;
}

}  // namespace steppe::compose
