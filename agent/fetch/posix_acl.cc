#include "agent/fetch/posix_acl.h"

#include <algorithm>
#include <cstdint>
#include <format>
#include <vector>

#include "init/base/text.h"

namespace steppe::client {
namespace {

// The kernel wants the entries in the order of these tags, and of their ids.
enum class AclTag : uint8_t { kOwner = 1, kUser = 2, kOwningGroup = 4, kGroup = 8, kMask = 16, kOther = 32 };
constexpr uint32_t kAclVersion = 2, kNoAclId = UINT32_MAX;

struct AclEntry {
  AclTag tag = AclTag::kOther;
  uint32_t id = kNoAclId;
  uint32_t permissions = 0;
  friend auto operator<=>(const AclEntry&, const AclEntry&) = default;
};

// The fields are a tag, a name or an id, the permissions, and from bsdtar the id.
Result<AclEntry> parse_acl_entry(std::string_view text) {
  const std::vector<std::string_view> fields = split(text, ':');
  const Error damaged(Code::kCorrupt, std::format("\"{:.80}\" is not an entry of an ACL", text));
  if (fields.size() < 2 || fields.size() > 4) return damaged;

  const std::string_view permissions = fields[std::min<size_t>(2, fields.size() - 1)];
  if (permissions.empty() || permissions.find_first_not_of("rwx-") != std::string_view::npos) return damaged;
  AclEntry entry;
  for (const char letter : {'r', 'w', 'x'})
    entry.permissions = entry.permissions * 2 + (permissions.contains(letter) ? 1 : 0);

  const std::string_view who = fields.size() == 2 ? "" : fields[1];
  if (fields[0] == "user") entry.tag = who.empty() ? AclTag::kOwner : AclTag::kUser;
  else if (fields[0] == "group") entry.tag = who.empty() ? AclTag::kOwningGroup : AclTag::kGroup;
  else if (fields[0] == "mask" && who.empty()) entry.tag = AclTag::kMask;
  else if (fields[0] != "other" || !who.empty()) return damaged;
  if (who.empty()) return entry;

  const Result<uint64_t> id = parse_uint(fields.size() == 4 ? fields[3] : who == "root" ? "0" : who);
  if (!id.ok() || *id >= kNoAclId) {
    return Error(Code::kUnsupported, std::format("its ACL has {} {:.80} by name, and not by id: make the archive with "
                                                 "`tar --xattrs --xattrs-include='*'`",
                                                 fields[0], who));
  }
  entry.id = static_cast<uint32_t>(*id);
  return entry;
}

void append_little_endian(std::string& out, uint32_t value, int bytes) {
  for (int i = 0; i < bytes; ++i) out += static_cast<char>(value >> (8 * i));
}

}  // namespace

Result<std::string> posix_acl_from_text(std::string_view text) {
  std::vector<AclEntry> entries;
  for (const std::string_view line : split(text, '\n')) {
    for (const std::string_view part : split(line.substr(0, line.find('#')), ',')) {
      if (trim(part).empty()) continue;
      STEPPE_TRY(entries.emplace_back(), parse_acl_entry(trim(part)));
    }
  }
  std::ranges::sort(entries);

  std::string value;
  append_little_endian(value, kAclVersion, 4);
  for (const AclEntry& entry : entries) {
    append_little_endian(value, static_cast<uint32_t>(entry.tag), 2);
    append_little_endian(value, entry.permissions, 2);
    append_little_endian(value, entry.id, 4);
  }
  return value;
}

}  // namespace steppe::client
