#include "init/sys/tree/tree_walk.h"

#include <limits.h>

#include <algorithm>
#include <ranges>

#include "init/base/text.h"

namespace steppe::kernel {

TreeWalk::TreeWalk(std::vector<std::string> tops) : waiting_(std::move(tops)) {
  std::ranges::sort(waiting_ | std::views::reverse, walked_before);
}

std::string TreeWalk::next() {
  std::string path = std::move(waiting_.back());
  waiting_.pop_back();
  return path;
}

Result<> TreeWalk::enter(const Beneath& tree, const std::string& directory, size_t limit) {
  STEPPE_TRY(const auto entries, tree.list(directory, limit));
  for (const DirectoryEntry& entry : entries | std::views::reverse)
    waiting_.push_back(directory == "." ? entry.name : directory + "/" + entry.name);
  return {};
}

bool walked_before(std::string_view a, std::string_view b) {
  const auto rank = [](char c) { return c == '/' ? 0 : static_cast<unsigned char>(c) + 1; };
  return std::ranges::lexicographical_compare(a, b, {}, rank, rank);
}

bool lies_below(std::string_view path, std::string_view directory) {
  return path.size() > directory.size() && path.starts_with(directory) && path[directory.size()] == '/';
}

bool is_plain_path(std::string_view path) {
  const auto is_name = [](std::string_view part) { return !part.empty() && part != "." && part != ".."; };
  return path.size() <= PATH_MAX && !path.contains('\0') && std::ranges::all_of(split(path, '/'), is_name);
}

}  // namespace steppe::kernel
