#include "init/upgrade/delta/delta.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>
#include <zstd.h>
#include <zstd_errors.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <format>
#include <functional>
#include <memory>

#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::delta {
namespace {

constexpr int kLevel = 3;  // Images are compressed already, so only long matches count.
constexpr int kSmallestWindowLog = 20;
constexpr int kLargestWindowLog = 30;
constexpr int kSampleLog = 9;  // The match table has an entry of 8 bytes for every 512 bytes of the window.

struct Unmap {
  size_t size;
  void operator()(std::byte* start) const { ::munmap(start, size); }
};
using Mapping = std::unique_ptr<std::byte, Unmap>;

ByteSpan bytes_of(const Mapping& mapping) { return {mapping.get(), mapping.get_deleter().size}; }

Result<Mapping> map_file(const kernel::Fd& file, const std::string& path, size_t size, int protection) {
  void* start = ::mmap(nullptr, size, protection, MAP_SHARED, file.get(), 0);
  if (start == MAP_FAILED) return Error::from_errno(errno, "map " + path);
  return Mapping(static_cast<std::byte*>(start), Unmap{size});
}

Result<Mapping> map_input(const std::string& path) {
  STEPPE_TRY(const kernel::Fd file, kernel::open_host(path, O_RDONLY));
  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(file, path));
  if (info.size.count == 0) return Error(Code::kCorrupt, path + " is empty");
  STEPPE_TRY(Mapping mapping, map_file(file, path, info.size.count, PROT_READ));

  // A bad sector is an error here, and would be SIGBUS later. Kernels before 5.14 answer EINVAL.
  if (::madvise(mapping.get(), info.size.count, MADV_POPULATE_READ) != 0 && errno != EINVAL)
    return Error::from_errno(errno, "read " + path);
  return mapping;
}

// Returns how many bytes it has written.
using Fill = std::function<Result<size_t>(ByteSpan)>;

Result<> fill_file(const kernel::Fd& file, const std::string& path, Bytes most, const Fill& fill) {
  // A full disk is an error here, and would be SIGBUS later.
  if (const int error = ::posix_fallocate(file.get(), 0, static_cast<off_t>(most.count)); error != 0)
    return Error(Code::kIo, Error::from_errno(error, "make room for " + path).message());

  STEPPE_TRY(const Mapping mapping, map_file(file, path, most.count, PROT_READ | PROT_WRITE));
  STEPPE_TRY(const size_t size, fill(bytes_of(mapping)));
  if (::ftruncate(file.get(), static_cast<off_t>(size)) != 0) return Error::from_errno(errno, "truncate " + path);
  return {};
}

Result<> write_output(const std::string& path, Bytes most, const Fill& fill) {
  STEPPE_TRY(const kernel::Fd file, kernel::open_host(path, O_RDWR | O_CREAT | O_TRUNC | O_NOFOLLOW, 0600));
  Result<> filled = fill_file(file, path, most, fill);
  if (!filled.ok()) (void)::unlink(path.c_str());
  return filled;
}

Result<size_t> checked(size_t result, Code code) {
  if (ZSTD_isError(result) != 0) return Error(code, std::format("zstd: {}", ZSTD_getErrorName(result)));
  return result;
}

Result<size_t> compress(ByteView base, ByteView target, ByteSpan into) {
  const std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> context(ZSTD_createCCtx(), ZSTD_freeCCtx);
  if (!context) return Error(Code::kIo, "zstd: out of memory");

  const int window_log =
      std::clamp<int>(std::bit_width(std::max(base.size(), target.size())), kSmallestWindowLog, kLargestWindowLog);
  const std::pair<ZSTD_cParameter, int> parameters[] = {
      {ZSTD_c_compressionLevel, kLevel},
      {ZSTD_c_checksumFlag, 1},
      {ZSTD_c_windowLog, window_log},
      {ZSTD_c_enableLongDistanceMatching, 1},
      {ZSTD_c_ldmHashLog, window_log - kSampleLog},
      {ZSTD_c_ldmHashRateLog, kSampleLog + 1},  // The table has to hold both files.
  };
  for (const auto& [parameter, value] : parameters)
    STEPPE_TRY_VOID(checked(ZSTD_CCtx_setParameter(context.get(), parameter, value), Code::kUnsupported));
  STEPPE_TRY_VOID(checked(ZSTD_CCtx_refPrefix(context.get(), base.data(), base.size()), Code::kIo));

  const size_t size = ZSTD_compress2(context.get(), into.data(), into.size(), target.data(), target.size());
  return checked(size, ZSTD_getErrorCode(size) == ZSTD_error_dstSize_tooSmall ? Code::kExhausted : Code::kIo);
}

// In a single call zstd uses the output as its window, and allocates none.
Result<size_t> decompress(ByteView base, ByteView delta, ByteSpan into) {
  const std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)> context(ZSTD_createDCtx(), ZSTD_freeDCtx);
  if (!context) return Error(Code::kIo, "zstd: out of memory");
  STEPPE_TRY_VOID(checked(ZSTD_DCtx_refPrefix(context.get(), base.data(), base.size()), Code::kIo));

  const size_t size = ZSTD_decompressDCtx(context.get(), into.data(), into.size(), delta.data(), delta.size());
  STEPPE_TRY_VOID(checked(size, Code::kCorrupt).wrap("the delta or its base is damaged"));
  if (size != into.size())
    return Error(Code::kCorrupt, std::format("the delta gives {} bytes instead of {}", size, into.size()));
  return size;
}

}  // namespace

Result<> make(const Paths& paths, Bytes most) {
  STEPPE_TRY(const Mapping base, map_input(paths.base));
  STEPPE_TRY(const Mapping target, map_input(paths.target));
  return write_output(paths.delta, most,
                      [&](ByteSpan into) { return compress(bytes_of(base), bytes_of(target), into); });
}

Result<> apply(const Paths& paths, Bytes size) {
  STEPPE_TRY(const Mapping base, map_input(paths.base));
  STEPPE_TRY(const Mapping delta, map_input(paths.delta));
  return write_output(paths.target, size,
                      [&](ByteSpan into) { return decompress(bytes_of(base), bytes_of(delta), into); });
}

}  // namespace steppe::delta
