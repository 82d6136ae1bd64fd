#include "agent/compose/variable_plan.h"

#include <algorithm>
#include <format>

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

void set_for_all_versions(Items& stored, const ItemNames& given, const std::string& name, const std::string& value) {
  bool has_versions = false;
  for (auto& [item, held] : stored) {
    if (!given.contains(name) || given.contains(item) || model::unnumbered_name(item) != name) continue;
    held = value;
    has_versions = true;
  }
  if (!has_versions || stored.contains(name)) stored[name] = value;
}

Items direct_values(const Items& from_files, const schema::Variable& stored) {
  Items out;
  for (const schema::GivenValue& last : stored.given()) {
    const auto now = from_files.find(last.name());
    const auto held = stored.items().find(last.item());
    if (now == from_files.end() || held == stored.items().end() || held->second == now->second) continue;

    if (model::given_value(last.name(), now->second, last.item()).checksum() == last.checksum())
      out[last.name()] = held->second;
  }
  return out;
}

Result<VariablePlan> plan_keeping_direct_values(const Items& from_files, const schema::Variable& stored,
                                                const ItemUse& use) {
  const Items direct = direct_values(from_files, stored);
  Items wanted = direct;
  wanted.insert(from_files.begin(), from_files.end());
  STEPPE_TRY(VariablePlan plan, plan_variable(wanted, Items(stored.items().begin(), stored.items().end()), use));

  for (const auto& [name, value] : direct) plan.kept.push_back(name);
  for (const auto& [name, value] : from_files) *plan.given.Add() = model::given_value(name, value, plan.names.at(name));
  return plan;
}

}  // namespace steppe::compose
