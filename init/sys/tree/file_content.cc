#include "init/sys/tree/file_content.h"

#include <fcntl.h>
#include <limits.h>
#include <unistd.h>

#include <cerrno>

#include "init/sys/bulk/pacer.h"
#include "init/sys/kernel/file_access.h"

namespace steppe::kernel {

// Comparing the bytes with their neighbours is a memcmp, which is many times faster than a search.
bool is_all_zeros(std::string_view data) {
  return data.empty() || (data[0] == '\0' && data.starts_with(data.substr(1)));
}

Result<std::string> read_range(const Fd& file, uint64_t offset, uint64_t length) {
  std::string data(length, '\0');
  for (size_t have = 0; have < data.size();) {
    STEPPE_TRY(const size_t count, read_at(file, offset + have, std::as_writable_bytes(std::span(data).subspan(have))));
    if (count == 0) data.resize(have);
    have += count;
  }
  return data;
}

Result<uint64_t> write_range(const Fd& file, const std::string& name, uint64_t offset, std::string_view data) {
  if (is_all_zeros(data)) {
    STEPPE_TRY(const FileInfo info, stat_fd(file, name));
    if (offset >= info.size.count) {
      if (::ftruncate(file.get(), static_cast<off_t>(offset + data.size())) != 0)
        return Error::from_errno(errno, "extend " + name);
      return uint64_t{0};
    }
  }

  if (::lseek(file.get(), static_cast<off_t>(offset), SEEK_SET) < 0) return Error::from_errno(errno, "write " + name);
  STEPPE_TRY_VOID(write_all(file, name, as_bytes(data)));
  STEPPE_TRY_VOID(bulk::write_out(file, name, offset, data.size()));
  return data.size();
}

Result<std::string> link_target(const Beneath& tree, const std::string& path) {
  STEPPE_TRY(const Fd link, tree.open(path, O_PATH | O_NOFOLLOW));
  char target[PATH_MAX];
  const ssize_t size = ::readlinkat(link.get(), "", target, sizeof target);
  if (size < 0) return Error::from_errno(errno, "read the link " + path);
  return std::string(target, static_cast<size_t>(size));
}

}  // namespace steppe::kernel
