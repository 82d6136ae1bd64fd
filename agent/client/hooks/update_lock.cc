#include "agent/client/hooks/update_lock.h"

#include <sys/file.h>

#include <algorithm>
#include <array>
#include <cerrno>

#include "init/base/text.h"
#include "init/sys/kernel/file_access.h"

namespace steppe::client {

Result<kernel::Fd> take_update_lock(const kernel::Beneath& alloc_dir) {
  Result<kernel::Fd> file = alloc_dir.open_file(kUpdateLockFile);
  if (!file.ok()) return kernel::Fd();
  if (::flock(file->get(), LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK) return file;

  std::array<char, 120> text{};
  (void)kernel::read_at(*file, 0, std::as_writable_bytes(std::span(text)));
  const auto is_control = [](unsigned char c) { return c < ' '; };
  const std::string reason = to_utf8(std::string(text.begin(), std::ranges::find_if(text, is_control)));
  return Error(Code::kUnavailable, "a task holds the update lock" + (reason.empty() ? "" : " (" + reason + ")"));
}

}  // namespace steppe::client
