#include "init/sys/access/directory_users.h"

#include <linux/posix_acl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cerrno>
#include <map>
#include <mutex>
#include <utility>

namespace steppe::kernel {
namespace {

constexpr const char* kAclAttribute = "system.posix_acl_access";
constexpr uint32_t kNoId = UINT32_MAX;
constexpr uint16_t kEnterAndList = ACL_READ | ACL_EXECUTE;

// This is the layout of linux/posix_acl_xattr.h.
struct StoredAcl {
  struct Entry {
    uint16_t tag = 0, permissions = 0;
    uint32_t id = 0;
  };
  uint32_t version = 2;
  std::array<Entry, 256> entries = {};
};
static_assert(std::endian::native == std::endian::little);

// Maps tag and id to permissions, in the order that the kernel demands.
using Acl = std::map<std::pair<uint16_t, uint32_t>, uint16_t>;

Result<Acl> read_acl(const std::string& path, mode_t mode) {
  StoredAcl stored;
  if (::getxattr(path.c_str(), kAclAttribute, &stored, sizeof stored) < 0 && errno != ENODATA)
    return Error::from_errno(errno, "read the access list of " + path);

  // The mode's group bits are the list's mask. It is applied here, so that a wider one gives nobody else more.
  const auto mask = static_cast<uint16_t>((mode >> 3) & 7);
  Acl acl;
  acl[{ACL_GROUP_OBJ, kNoId}] = mask;
  for (const StoredAcl::Entry& entry : stored.entries) {
    if (entry.tag != 0) acl[{entry.tag, entry.id}] = entry.permissions & mask;
  }

  acl[{ACL_USER_OBJ, kNoId}] = static_cast<uint16_t>((mode >> 6) & 7);
  acl[{ACL_MASK, kNoId}] = mask | kEnterAndList;
  acl[{ACL_OTHER, kNoId}] = static_cast<uint16_t>(mode & 7);
  return acl;
}

Result<> add_to_acl(const std::string& path, mode_t mode, uint32_t uid) {
  STEPPE_TRY(Acl acl, read_acl(path, mode));
  acl[{ACL_USER, uid}] |= kEnterAndList;

  StoredAcl stored;
  if (acl.size() > stored.entries.size()) return {Code::kExhausted, "too many users have access to " + path};
  std::ranges::transform(acl, stored.entries.begin(), [](const auto& entry) {
    return StoredAcl::Entry{entry.first.first, entry.second, entry.first.second};
  });

  const size_t size = sizeof stored.version + acl.size() * sizeof(StoredAcl::Entry);
  if (::setxattr(path.c_str(), kAclAttribute, &stored, size, 0) == 0) return {};
  return Error::from_errno(errno, "write the access list of " + path);
}

Result<> admit_user(const std::string& path, uint32_t uid) {
  struct stat found{};
  if (::stat(path.c_str(), &found) != 0) return Error::from_errno(errno, "stat " + path);
  if (uid == 0 || uid == found.st_uid) return {};

  Result<> added = add_to_acl(path, found.st_mode, uid);
  if (added.ok() || added.error().code() != Code::kUnsupported) return added;

  // A directory that everybody may enter keeps its owner.
  if ((found.st_mode & S_IXOTH) != 0) return {};
  if (found.st_uid == 0 && ::chown(path.c_str(), uid, kNoId) == 0) return {};
  return {Code::kUnsupported, path + " cannot be opened to another user: turn on POSIX ACLs for its file system"};
}

}  // namespace

Result<> admit_users(const std::string& path, std::span<const uint32_t> uids) {
  static std::mutex changing;  // The tasks of one allocation start side by side.
  for (const uint32_t uid : uids) {
    const std::lock_guard lock(changing);
    STEPPE_TRY_VOID(admit_user(path, uid));
  }
  return {};
}

}  // namespace steppe::kernel
