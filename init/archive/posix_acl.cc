#include "init/archive/posix_acl.h"

#include <archive.h>
#include <archive_entry.h>

#include <algorithm>
#include <climits>
#include <format>
#include <vector>

namespace steppe::archive {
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

AclTag kernel_tag(int tag) {
  switch (tag) {
    case ARCHIVE_ENTRY_ACL_USER_OBJ: return AclTag::kOwner;
    case ARCHIVE_ENTRY_ACL_USER: return AclTag::kUser;
    case ARCHIVE_ENTRY_ACL_GROUP_OBJ: return AclTag::kOwningGroup;
    case ARCHIVE_ENTRY_ACL_GROUP: return AclTag::kGroup;
    case ARCHIVE_ENTRY_ACL_MASK: return AclTag::kMask;
    default: return AclTag::kOther;
  }
}

void append_little_endian(std::string& out, uint32_t value, int bytes) {
  for (int i = 0; i < bytes; ++i) out += static_cast<char>(value >> (8 * i));
}

std::string attribute_value(std::vector<AclEntry> entries) {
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

void read_acl(::archive_entry* header, int wanted, const char* attribute, TarEntry& entry) {
  if (::archive_entry_acl_reset(header, wanted) == 0) return;

  std::vector<AclEntry> entries;
  std::optional<Error> fault;
  int type = 0, permissions = 0, tag = 0, id = 0;
  const char* name = nullptr;
  while (::archive_entry_acl_next(header, wanted, &type, &permissions, &tag, &id, &name) == ARCHIVE_OK) {
    AclEntry& added = entries.emplace_back(kernel_tag(tag), kNoAclId, static_cast<uint32_t>(permissions));

    // A mode has the mask in its group bits. The library has put the owning group's permissions there.
    if (added.tag == AclTag::kMask && type == ARCHIVE_ENTRY_ACL_TYPE_ACCESS)
      entry.mode = (entry.mode & ~070U) | added.permissions << 3;
    if (added.tag != AclTag::kUser && added.tag != AclTag::kGroup) continue;

    // The library reads any larger id as INT_MAX.
    const std::string_view who = name != nullptr ? name : "";
    added.id = id < 0 && who == "root" ? 0 : static_cast<uint32_t>(id);
    if (added.id < INT_MAX) continue;
    fault = Error(Code::kUnsupported, std::format("its ACL has {} {:.80} by name, and not by id: make the archive with "
                                                  "`tar --xattrs --xattrs-include='*'`",
                                                  added.tag == AclTag::kUser ? "user" : "group", who));
  }

  // An archive may have an ACL both as text and as its attribute, which needs no names.
  if (entry.attributes.contains(attribute)) return;
  if (fault) entry.acl_fault = fault;
  else entry.attributes[attribute] = attribute_value(std::move(entries));
}

}  // namespace

void read_acls(::archive_entry* header, TarEntry& entry) {
  read_acl(header, ARCHIVE_ENTRY_ACL_TYPE_ACCESS, "system.posix_acl_access", entry);
  read_acl(header, ARCHIVE_ENTRY_ACL_TYPE_DEFAULT, "system.posix_acl_default", entry);
  if ((::archive_entry_acl_types(header) & ARCHIVE_ENTRY_ACL_TYPE_NFS4) != 0)
    entry.acl_fault = Error(Code::kUnsupported, "it has an ACL that is not a POSIX one");
}

}  // namespace steppe::archive
