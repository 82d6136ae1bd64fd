#pragma once

#include <cstdint>
#include <string_view>

#include "init/base/result.h"
#include "init/sys/kernel/beneath.h"

// Files that the agent writes for a task, and that another account is to own. All calls block.
namespace steppe::client {

struct FileOwner {
  static constexpr uint32_t kAgents = UINT32_MAX;  // to chown(2): leave it as it is
  uint32_t uid = kAgents, gid = kAgents;

  bool owns(const kernel::FileInfo& file) const {
    return (uid == kAgents || uid == file.uid) && (gid == kAgents || gid == file.gid);
  }
};

// Beneath::write(). The file has its owner before it has its name, so a reader is never refused in between.
Result<> write_owned(const kernel::Beneath& tree, std::string_view path, ByteView data, uint32_t mode, FileOwner owner);

// Gives `path` and all below it to `user`: "name", "uid", "name:group" or "uid:gid", with names as this machine has them.
// Links are not followed. Does nothing for an empty user. kInvalid: there is no such user or group.
Result<> give_to_user(const kernel::Beneath& tree, std::string_view path, std::string_view user);

}  // namespace steppe::client
