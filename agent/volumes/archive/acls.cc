#include "agent/volumes/archive/acls.h"

#include <algorithm>
#include <cstdint>
#include <format>
#include <vector>

#include "init/base/text.h"

namespace steppe::volumes {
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

// Takes a number of XDR from the front. Missing bytes read as zeros.
uint32_t take_big_endian(std::string_view& bytes) {
  uint32_t value = 0;
  for (const char byte : bytes.substr(0, 4)) value = value << 8U | static_cast<uint8_t>(byte);
  bytes.remove_prefix(std::min<size_t>(4, bytes.size()));
  return value;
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

bool nfs4_acl_says_only_mode(std::string_view value) {
  constexpr uint32_t kInheritanceFlags = 0x0f;
  for (uint32_t left = take_big_endian(value); left > 0; --left) {
    take_big_endian(value);  // the type
    const uint32_t flags = take_big_endian(value);
    take_big_endian(value);  // the rights
    const size_t size = take_big_endian(value);

    const std::string_view who = value.substr(0, size);
    if ((flags & kInheritanceFlags) != 0 || (who != "OWNER@" && who != "GROUP@" && who != "EVERYONE@")) return false;
    value.remove_prefix(std::min(value.size(), (size + 3) / 4 * 4));
  }
  return true;
}

}  // namespace steppe::volumes
