#include "agent/os/profiles/conflicts.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"

namespace steppe::profiles {
namespace {

using PatternList = google::protobuf::RepeatedPtrField<std::string>;

constexpr size_t kConflictsShown = 10;

bool patterns_meet(std::string_view one, std::string_view other) {
  constexpr std::string_view kWildcards = "*?";
  const size_t in_one = one.find_first_of(kWildcards), in_other = other.find_first_of(kWildcards);
  if (in_one == one.npos) return glob_match(other, one);
  if (in_other == other.npos) return glob_match(one, other);

  const std::string_view end = one.substr(one.find_last_of(kWildcards) + 1);
  const std::string_view other_end = other.substr(other.find_last_of(kWildcards) + 1);
  return one.starts_with(other.substr(0, std::min(in_one, in_other))) &&
         (end.ends_with(other_end) || other_end.ends_with(end));
}

bool lists_meet(const PatternList& one, const PatternList& other) {
  for (const std::string& pattern : one) {
    if (std::ranges::any_of(other, [&](const std::string& next) { return patterns_meet(pattern, next); })) return true;
  }
  return one.empty() || other.empty();
}

}  // namespace

// Hardware does not keep profiles apart, because one machine has many PCI devices.
bool may_overlap(const schema::RolloutSpec& one, const schema::RolloutSpec& other) {
  for (const auto& [key, pattern] : one.meta()) {
    if (other.meta().contains(key) && !patterns_meet(pattern, other.meta().at(key))) return false;
  }
  return lists_meet(one.node_pools(), other.node_pools()) && lists_meet(one.node_classes(), other.node_classes()) &&
         lists_meet(one.datacenters(), other.datacenters());
}

Result<> check_conflicts(const Content& wanted, const std::string& other_name, const Content& other) {
  std::vector<std::string> lines;
  for (const auto& [key, value] : wanted.values) {
    if (key.starts_with("select.") || key.starts_with("rollout.") || machine::adds_up(key)) continue;

    const auto theirs = other.values.find(key);
    if (theirs == other.values.end() || theirs->second.text == value.text || lines.size() == kConflictsShown) continue;
    lines.push_back(std::format("{}: {} = {:.80} conflicts with {:.80} in the profile {} ({})", wanted.place_of(key),
                                key, value.shown, theirs->second.shown, other_name, other.place_of(key)));
  }
  if (lines.empty()) return {};

  lines.emplace_back("Both can select the same machine. Give one a higher `priority`, or select different machines.");
  return {Code::kInvalid, join(lines, "\n")};
}

}  // namespace steppe::profiles
