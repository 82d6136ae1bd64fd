#include "agent/volumes/seeds/access_list.h"

#include <sys/stat.h>

#include <algorithm>
#include <format>
#include <limits>
#include <vector>

#include "init/base/text.h"
#include "init/sys/kernel/file_access.h"

namespace steppe::seeds {
namespace {

// Takes the number and the space after it from `record`.
Result<uint32_t> take_access_number(std::string_view& record) {
  const size_t space = record.find(' ');
  const Result<uint64_t> number = parse_uint(record.substr(0, space));
  if (space == std::string_view::npos || !number.ok() || *number >= std::numeric_limits<uint32_t>::max())
    return Error(Code::kInvalid, "the list of owners and modes is damaged");

  record.remove_prefix(space + 1);
  return static_cast<uint32_t>(*number);
}

}  // namespace

// The set-group-ID bit of a folder only gives new files its group.
uint32_t harmless_mode(const Entry& entry) {
  const uint32_t kept = entry.type == Entry::Type::kDirectory ? S_ISGID | S_ISVTX : 0;
  return entry.access.mode & (ACCESSPERMS | kept);
}

Result<Access> access_of(const std::string& path) {
  STEPPE_TRY(const kernel::Beneath above, kernel::Beneath::at(parent_path(path) + "/"));
  STEPPE_TRY(const Entry entry, look_at(above, path.substr(path.rfind('/') + 1)));
  if (entry.type == Entry::Type::kAbsent) return Error(Code::kNotFound, path + " does not exist");
  return Access{harmless_mode(entry), entry.access.uid, entry.access.gid};
}

// Each record is "MODE UID GID PATH" in decimal, and ends with a zero byte.
std::string access_text(const AccessList& list) {
  std::string text;
  for (const auto& [path, access] : list)
    text += std::format("{} {} {} {}{}", access.mode, access.uid, access.gid, path, '\0');
  return text;
}

Result<> apply_access(std::string_view text, const kernel::Beneath& tree, const std::string& top) {
  for (std::string_view record : split(text, '\0')) {
    if (record.empty()) continue;

    Access access;
    for (uint32_t* number : {&access.mode, &access.uid, &access.gid}) {
      STEPPE_TRY(*number, take_access_number(record));
    }
    const std::string path = join_paths(top, record);
    if (std::ranges::contains(split(path, '/'), std::string_view("..")))
      return {Code::kInvalid, "the list of owners and modes leads out of its upload"};

    STEPPE_TRY(Entry entry, look_at(tree, path));
    if (entry.type != Entry::Type::kFile && entry.type != Entry::Type::kDirectory) continue;

    entry.access = access;
    STEPPE_TRY_VOID(kernel::change_owner(tree, path, access.uid, access.gid));
    STEPPE_TRY_VOID(kernel::change_mode(tree, path, harmless_mode(entry)));
  }
  return {};
}

}  // namespace steppe::seeds
