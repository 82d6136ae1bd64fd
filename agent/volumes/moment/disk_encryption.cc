#include "agent/volumes/moment/disk_encryption.h"

#include <sys/sysmacros.h>

#include <algorithm>
#include <filesystem>
#include <format>
#include <vector>

#include "init/sys/kernel/host_file.h"

namespace steppe::volumes {
namespace {

constexpr int kMaxDeviceDepth = 8;

// cryptsetup gives dm-verity and dm-integrity devices the same prefix, and they encrypt nothing.
bool is_crypt_uuid(const std::string& uuid) {
  return uuid.starts_with("CRYPT-") && !uuid.starts_with("CRYPT-VERITY") && !uuid.starts_with("CRYPT-INTEGRITY");
}

bool is_encrypted_device(const std::filesystem::path& device, int depth) {
  if (is_crypt_uuid(kernel::read_host_file(device / "dm/uuid").value_or(""))) return true;
  if (depth == kMaxDeviceDepth) return false;

  std::vector<std::filesystem::path> below;
  std::error_code failed;
  for (std::filesystem::directory_iterator next(device / "slaves", failed), end; !failed && next != end;
       next.increment(failed))
    below.push_back(next->path());
  return !below.empty() &&
         std::ranges::all_of(below, [&](const auto& lower) { return is_encrypted_device(lower, depth + 1); });
}

}  // namespace

bool is_on_encrypted_disk(const kernel::Beneath& tree, const std::string& sys) {
  const Result<kernel::FileInfo> top = tree.stat(".");
  return top.ok() &&
         is_encrypted_device(std::format("{}/dev/block/{}:{}", sys, major(top->device), minor(top->device)), 0);
}

}  // namespace steppe::volumes
