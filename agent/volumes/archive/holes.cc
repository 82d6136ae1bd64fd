#include "agent/volumes/archive/holes.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "init/sys/tree/file_content.h"

namespace steppe::volumes {
namespace {

Result<> overwrite_with_zeros(const kernel::Fd& file, const std::string& name, DataRange range) {
  constexpr uint64_t kStep = Bytes::kib(256).count;
  for (uint64_t at = range.begin; at < range.end; at += kStep) {
    STEPPE_TRY(const std::string data, kernel::read_range(file, at, std::min(kStep, range.end - at)));
    if (!kernel::is_all_zeros(data))
      STEPPE_TRY_VOID(kernel::write_range(file, name, at, std::string(data.size(), '\0')));
  }
  return {};
}

}  // namespace

Result<DataRange> next_data(const kernel::Fd& file, uint64_t from, uint64_t to) {
  const off_t data = ::lseek(file.get(), static_cast<off_t>(from), SEEK_DATA);
  if (data < 0 && errno == ENXIO) return DataRange{to, to};
  if (data < 0 && errno == EINVAL) return DataRange{from, to};
  if (data < 0) return Error::from_errno(errno, "find the data of a file");

  // A writer may change the file between the two calls.
  const off_t hole = ::lseek(file.get(), data, SEEK_HOLE);
  const uint64_t end = hole > data ? static_cast<uint64_t>(hole) : to;
  return DataRange{std::min(static_cast<uint64_t>(data), to), std::min(end, to)};
}

Result<> make_hole(const kernel::Fd& file, const std::string& name, DataRange range) {
  STEPPE_TRY(const DataRange data, next_data(file, range.begin, range.end));
  if (data.begin == range.end) return {};

  if (::fallocate(file.get(), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, static_cast<off_t>(data.begin),
                  static_cast<off_t>(range.end - data.begin)) == 0)
    return {};
  if (errno != EOPNOTSUPP) return Error::from_errno(errno, "make a hole in " + name);
  return overwrite_with_zeros(file, name, {data.begin, range.end});
}

}  // namespace steppe::volumes
