#include "agent/cli/declared_base/difference.h"

#include <algorithm>
#include <format>
#include <span>

#include "init/base/text.h"
#include "init/upgrade/sha256.h"

namespace steppe::cli::declared {
namespace {

// Shows all from the first line that differs to the last.
void add_changed_lines(std::string_view before, std::string_view after, std::vector<std::string>& out) {
  const std::vector<std::string_view> old_lines = split(before, '\n'), new_lines = split(after, '\n');
  std::span<const std::string_view> removed = old_lines, added = new_lines;

  while (!removed.empty() && !added.empty() && removed.front() == added.front()) {
    removed = removed.subspan(1);
    added = added.subspan(1);
  }
  while (!removed.empty() && !added.empty() && removed.back() == added.back()) {
    removed = removed.first(removed.size() - 1);
    added = added.first(added.size() - 1);
  }

  if (before.empty()) removed = {};
  if (after.empty()) added = {};
  for (const std::string_view line : removed) out.push_back(std::format("  - {}", line));
  for (const std::string_view line : added) out.push_back(std::format("  + {}", line));
}

}  // namespace

std::vector<std::string> field_difference(const Fields& live, const Fields& wanted) {
  Fields all = live;
  all.insert(wanted.begin(), wanted.end());

  std::vector<std::string> out;
  for (const auto& [key, unused] : all) {
    const bool had = live.contains(key), has = wanted.contains(key);
    const std::string before = had ? live.at(key) : "", after = has ? wanted.at(key) : "";
    if (had == has && before == after) continue;

    if (before.contains('\n') || after.contains('\n')) {
      out.push_back(key + ":");
      add_changed_lines(before, after, out);
    } else if (had && has) {
      out.push_back(std::format("~ {}: {} => {}", key, before, after));
    } else {
      out.push_back(std::format("{} {}: {}", has ? '+' : '-', key, has ? after : before));
    }
  }
  return out;
}

std::string digest_of(const Fields& fields) {
  std::string text;
  for (const auto& [key, value] : fields) text += std::format("{}:{}{}:{}", key.size(), key, value.size(), value);
  return hex(upgrade::sha256(as_bytes(text)));
}

}  // namespace steppe::cli::declared
