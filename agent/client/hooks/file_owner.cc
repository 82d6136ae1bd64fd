#include "agent/client/hooks/file_owner.h"

#include <format>
#include <optional>
#include <string>
#include <vector>

#include "init/base/text.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::client {
namespace {

constexpr size_t kMostOwnedEntries = 10'000'000;

std::optional<uint32_t> account_number(std::string_view text) {
  const Result<uint64_t> number = parse_uint(text);
  return number.ok() && *number < FileOwner::kAgents ? std::optional(static_cast<uint32_t>(*number)) : std::nullopt;
}

// The third and fourth column of the line of passwd(5) or group(5) that has this name or number.
std::optional<FileOwner> account_line(const std::string& file, std::string_view wanted) {
  const std::string text = kernel::read_host_file(file, Bytes::mib(16)).value_or("");
  for (const std::string_view line : split(text, '\n')) {
    const std::vector<std::string_view> columns = split(line, ':');
    if (columns.size() < 4 || (columns[0] != wanted && columns[2] != wanted)) continue;
    if (const auto id = account_number(columns[2])) return FileOwner{*id, account_number(columns[3]).value_or(*id)};
  }
  const std::optional<uint32_t> id = account_number(wanted);
  return id ? std::optional(FileOwner{*id, *id}) : std::nullopt;
}

Result<FileOwner> owner_named(std::string_view user) {
  const size_t colon = user.find(':');
  std::optional<FileOwner> owner = account_line("/etc/passwd", user.substr(0, colon));
  const std::optional<FileOwner> group =
      colon == std::string_view::npos ? owner : account_line("/etc/group", user.substr(colon + 1));
  if (!owner || !group)
    return Error(Code::kInvalid,
                 std::format("this node has no account \"{}\": give the task's user as a number", user));
  if (colon != std::string_view::npos) owner->gid = group->uid;
  return *owner;
}

}  // namespace

Result<> write_owned(const kernel::Beneath& tree, std::string_view path, ByteView data, uint32_t mode,
                     FileOwner owner) {
  if (owner.uid == FileOwner::kAgents && owner.gid == FileOwner::kAgents) return tree.write(path, data, mode);
  const size_t leaf = path.rfind('/') + 1;
  const std::string staged = std::format("{}.{}.new", path.substr(0, leaf), path.substr(leaf, 200));
  STEPPE_TRY_VOID(tree.write(staged, data, mode));
  Result<> done = tree.change_owner(staged, owner.uid, owner.gid);
  if (done.ok()) done = tree.move(staged, tree, path);
  if (!done.ok()) (void)tree.remove_tree(staged);
  return done;
}

Result<> give_to_user(const kernel::Beneath& tree, std::string_view path, std::string_view user) {
  if (user.empty()) return {};
  STEPPE_TRY(const FileOwner owner, owner_named(user));
  while (path.ends_with('/')) path.remove_suffix(1);
  std::vector<std::string> open{path.empty() ? "." : std::string(path)};
  for (size_t count = 0; !open.empty(); ++count) {
    if (count == kMostOwnedEntries) return Error(Code::kExhausted, std::format("{} holds too many files", path));
    const std::string at = std::move(open.back());
    open.pop_back();
    STEPPE_TRY(const kernel::FileInfo info, tree.stat(at));
    if (info.type != kernel::FileType::kFile && info.type != kernel::FileType::kDirectory) continue;
    STEPPE_TRY_VOID(tree.change_owner(at, owner.uid, owner.gid));
    if (info.type != kernel::FileType::kDirectory) continue;
    STEPPE_TRY(const std::vector<kernel::DirectoryEntry> entries, tree.list(at));
    for (const kernel::DirectoryEntry& entry : entries) open.push_back(std::format("{}/{}", at, entry.name));
  }
  return {};
}

}  // namespace steppe::client
