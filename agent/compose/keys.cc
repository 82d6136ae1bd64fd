#include "agent/compose/keys.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"
#include "init/hcl/diagnostic.h"

namespace steppe::compose {
namespace {

constexpr size_t kMaxSaid = 500, kMaxSuggestions = 20;

void add_once(std::vector<std::string>& all, std::string text) {
  if (all.size() < kMaxSaid && !std::ranges::contains(all, text)) all.push_back(std::move(text));
}

}  // namespace

void Report::note(const Node& at, std::string_view what) { add_once(notes, at.say(what)); }

void Report::detail(const Node& at, std::string_view what) {
  note(at, what);
  if (details.size() < kMaxSaid) details.try_emplace(at.say(what));
}

void Report::no_effect(const Node& at, std::string_view why) {
  const std::string what = std::format("no effect: {}", why);
  note(at, what);
  if (details.size() < kMaxSaid && !at.key.empty()) details[at.say(what)] = at.key;
}

void Report::refuse(const Node& at, std::string_view what_to_do) { add_once(refusals, at.say(what_to_do)); }

Keys::Keys(const Node* map, Report& report) : map_(map != nullptr && map->is_map() ? map : nullptr), report_(report) {
  if (map != nullptr && !map->is_map() && !map->is_null())
    report.refuse(*map, "this must be a mapping of keys and values");
}

bool resembles_own_extension(std::string_view key) {
  constexpr std::string_view kSpellings[] = {"x-steppe",  "x-stepe",  "x-stepp", "x-steppes",
                                             "x-stepppe", "x-steepe", "x-setppe"};
  return std::ranges::contains(kSpellings, lower(key));
}

Keys::~Keys() {
  for (size_t i = 0; map_ != nullptr && asked_.contains("x-steppe") && i < map_->items.size(); ++i) {
    const Node& entry = map_->items[i];
    if (entry.key != "x-steppe" && resembles_own_extension(entry.key))
      report_.note(entry, "no effect: did you mean x-steppe?");
  }

  for (const Node* entry : unasked()) {
    if (report_.refusals.size() >= kMaxSaid) return;

    const std::string_view near = report_.refusals.size() < kMaxSuggestions ? nearest(entry->key) : "";
    report_.refuse(*entry, near.empty() ? "Compose has no such key here: check its indentation, or remove it"
                                        : std::format("Compose has no such key here: did you mean {}?", near));
  }
}

std::vector<const Node*> Keys::unasked() const {
  std::vector<const Node*> out;
  for (size_t i = 0; map_ != nullptr && i < map_->items.size(); ++i) {
    const Node& entry = map_->items[i];
    if (!asked_.contains(entry.key) && !entry.key.starts_with("x-")) out.push_back(&entry);
  }
  return out;
}

std::string_view Keys::nearest(std::string_view key) const {
  const std::string_view near = hcl::nearest_name(key, {asked_.begin(), asked_.end()});
  if (!near.empty()) return near;

  // A word may be missing or added, as in "dump" and "standby_interval".
  const auto found = std::ranges::find_if(asked_, [&](const std::string& known) {
    return known.ends_with(std::format("_{}", key)) || key.starts_with(known + "_") || key.ends_with("_" + known);
  });
  return found == asked_.end() ? std::string_view() : *found;
}

const Node* Keys::take(std::string_view key) {
  asked_.emplace(key);
  const Node* found = map_ == nullptr ? nullptr : map_->find(key);
  return found == nullptr || found->is_null() ? nullptr : found;
}

const Node* Keys::scalar(std::string_view key) {
  const Node* found = take(key);
  if (found == nullptr || found->is_scalar()) return found;
  report_.refuse(*found, "this must be one value, not a list or a mapping");
  return nullptr;
}

std::string Keys::text(std::string_view key) {
  const Node* found = scalar(key);
  return found == nullptr ? "" : found->text;
}

bool Keys::flag(std::string_view key) {
  const Node* found = scalar(key);
  const std::string word = found == nullptr ? "false" : lower(found->text);
  if (word == "true" || word == "yes" || word == "y" || word == "on") return true;
  if (word != "false" && word != "no" && word != "n" && word != "off") report_.refuse(*found, "write true or false");
  return false;
}

std::optional<int64_t> Keys::number(std::string_view key) {
  const Node* found = scalar(key);
  if (found == nullptr) return std::nullopt;
  if (const Result<int64_t> value = parse_int(found->text); value.ok()) return *value;
  report_.refuse(*found, "write a whole number");
  return std::nullopt;
}

std::optional<Duration> Keys::duration(std::string_view key) {
  const Node* found = scalar(key);
  if (found == nullptr) return std::nullopt;
  const Result<Duration> value = parse_duration(found->text);
  if (value.ok() && value->count() >= 0 && *value <= std::chrono::days(30)) return *value;
  report_.refuse(*found, "write a duration with its unit, such as 30s or 1m30s");
  return std::nullopt;
}

std::optional<Bytes> Keys::size(std::string_view key) {
  const Node* found = scalar(key);
  if (found == nullptr) return std::nullopt;

  const std::string text = lower(found->text);
  const size_t end = std::min(text.find_first_not_of("0123456789."), text.size());
  const double amount = parse_double(std::string_view(text).substr(0, end)).value_or(-1);
  std::string_view unit = trim(std::string_view(text).substr(end));
  if (unit.ends_with('b')) unit.remove_suffix(unit.ends_with("ib") ? 2 : 1);
  const size_t power = unit.empty()       ? 0
                       : unit.size() == 1 ? std::string_view(" kmgt").find(unit)
                                          : std::string_view::npos;
  if (amount >= 0 && power != std::string_view::npos) {
    const double bytes = amount * static_cast<double>(uint64_t{1} << (10 * power));
    if (bytes < 1e15) return Bytes{static_cast<uint64_t>(bytes)};
  }
  report_.refuse(*found, "write a size such as 512m or 2g");
  return std::nullopt;
}

std::optional<uint32_t> Keys::file_mode(std::string_view key) {
  const Node* found = scalar(key);
  if (found == nullptr) return std::nullopt;

  uint64_t mode = found->is_number ? parse_uint(found->text).value_or(UINT64_MAX) : 0;
  if (!found->is_number) {
    const std::string_view digits = std::string_view(found->text).substr(found->text.starts_with("0o") ? 2 : 0);
    for (const char c : digits)
      mode = c >= '0' && c <= '7' && mode <= 07777 ? mode * 8 + static_cast<uint64_t>(c - '0') : UINT64_MAX;
  }
  if (mode <= 07777) return static_cast<uint32_t>(mode);
  report_.refuse(*found, "write an octal mode such as 0440");
  return std::nullopt;
}

std::span<const Node> Keys::list(std::string_view key) {
  const Node* found = take(key);
  if (found == nullptr) return {};
  if (found->is_list()) return found->items;
  report_.refuse(*found, "this must be a list: begin each item with \"- \"");
  return {};
}

std::vector<std::string> Keys::texts(std::string_view key) {
  std::vector<std::string> out;
  for (const Node& item : list(key)) {
    if (item.is_scalar()) out.push_back(item.text);
    else report_.refuse(item, "an item of this list must be one value; quote it if it has \": \"");
  }
  return out;
}

std::span<const Node> Keys::entries(std::string_view key) {
  const Node* found = take(key);
  if (found == nullptr) return {};
  if (found->is_map()) return found->items;
  report_.refuse(*found, "this must be a mapping, or a list whose items begin with \"- \"");
  return {};
}

std::span<const Node> Keys::pairs(std::string_view key) {
  const std::span<const Node> all = entries(key);
  for (const Node& entry : all) {
    if (entry.is_list() || entry.is_map()) report_.refuse(entry, "this must be one value: put it in quotes");
  }
  return all;
}

void Keys::no_effect(std::span<const Reason> reasons) {
  for (const Reason& reason : reasons) {
    if (const Node* found = take(reason.key)) report_.no_effect(*found, reason.text);
  }
}

void Keys::refuse(std::span<const Reason> reasons) {
  for (const Reason& reason : reasons) {
    if (const Node* found = take(reason.key)) report_.refuse(*found, reason.text);
  }
}

}  // namespace steppe::compose
