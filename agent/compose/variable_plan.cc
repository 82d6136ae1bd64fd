#include "agent/compose/variable_plan.h"

#include <algorithm>
#include <format>

#include "init/base/bytes.h"
#include "init/base/text.h"

namespace steppe::compose {
namespace {

constexpr size_t kMaxStoredBytes = 63 << 10;

// Returns whether the items fit. If not, `into` is unchanged.
bool add_stored_items(const ItemNames& names, const Items& stored, Items& into) {
  Items more = into;
  for (const std::string& name : names) {
    if (const auto found = stored.find(name); found != stored.end()) more.insert(*found);
  }

  size_t bytes = 0;
  for (const auto& [name, value] : more) bytes += name.size() + value.size();
  if (bytes > kMaxStoredBytes) return false;

  into = std::move(more);
  return true;
}

std::string start_of_given_line(const std::string& name, const std::string& value) {
  return std::format("{} {:08x} ", name, crc32c(as_bytes(value)));
}

}  // namespace

ItemNames items_read_by(std::string_view task) {
  constexpr std::string_view kNameCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_";
  ItemNames out;
  for (const auto& [before, after] :
       {std::pair<std::string_view, std::string_view>{"${secret.compose.", "}"}, {"\" }}{{ .", ".Value"}}) {
    for (size_t at = task.find(before); at != std::string_view::npos; at = task.find(before, at + 1)) {
      const std::string_view rest = task.substr(at + before.size());
      const std::string_view name = rest.substr(0, rest.find_first_not_of(kNameCharacters));
      if (rest.substr(name.size()).starts_with(after)) out.emplace(name);
    }
  }
  return out;
}

Result<VariablePlan> plan_variable(const Items& wanted, const Items& stored, const ItemUse& use) {
  ItemNames used = use.needed;
  for (const ItemNames& version : use.history) used.insert(version.begin(), version.end());

  VariablePlan out;
  for (const auto& [base, value] : wanted) {
    const auto same = std::ranges::find_last_if(stored, [&](const auto& item) {
                        return item.second == value && (item.first == base || item.first.starts_with(base + "__"));
                      }).begin();

    std::string name = same == stored.end() ? base : same->first;
    const auto is_taken = [&] { return used.contains(name) || stored.contains(name) || out.items.contains(name); };
    for (size_t number = 2; same == stored.end() && is_taken(); ++number) name = std::format("{}__{}", base, number);
    out.names[base] = name;
    out.items[name] = value;
  }

  if (!add_stored_items(use.needed, stored, out.items)) {
    return {Code::kInvalid,
            "the new secrets do not fit beside those of the version that runs: run `compose down` first"};
  }
  for (const ItemNames& version : use.history) add_stored_items(version, stored, out.items);
  return out;
}

void set_for_all_versions(Items& stored, const std::string& name, const std::string& value) {
  const auto record = stored.find(std::string(kGivenItem));
  const auto is_version = [&](const std::string& item) {
    if (record == stored.end() || !item.starts_with(name + "__")) return false;
    const bool is_own_name = ("\n" + record->second).contains("\n" + item + " ");
    return !is_own_name && parse_uint(std::string_view(item).substr(name.size() + 2)).ok();
  };

  bool has_versions = false;
  for (auto& [item, held] : stored) {
    if (!is_version(item)) continue;
    held = value;
    has_versions = true;
  }
  if (!has_versions || stored.contains(name)) stored[name] = value;
}

Result<VariablePlan> plan_keeping_direct_values(const Items& given, const Items& stored, ItemUse use) {
  const std::string record_name(kGivenItem);
  const auto record = stored.find(record_name);
  Items items_by_line;
  for (const std::string_view line : split(record == stored.end() ? std::string_view() : record->second, '\n')) {
    const size_t item_at = line.rfind(' ') + 1;
    items_by_line.emplace(line.substr(0, item_at), line.substr(item_at));
  }

  Items wanted = given;
  std::vector<std::string> kept;
  for (auto& [name, value] : wanted) {
    const auto line = items_by_line.find(start_of_given_line(name, value));
    const auto item = line == items_by_line.end() ? stored.end() : stored.find(line->second);
    if (item == stored.end() || item->second == value) continue;

    value = item->second;
    kept.push_back(name);
  }

  use.history.push_back({record_name});  // No value gets that name.
  STEPPE_TRY(VariablePlan plan, plan_variable(wanted, stored, use));
  plan.kept = std::move(kept);

  std::string lines;
  for (const auto& [name, value] : given) lines += start_of_given_line(name, value) + plan.names.at(name) + "\n";
  plan.items.erase(record_name);
  add_stored_items({record_name}, {{record_name, lines}}, plan.items);
  return plan;
}

}  // namespace steppe::compose
