#include "init/sys/bulk/pacer.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <map>
#include <mutex>
#include <thread>

#include "init/io/epoll_loop.h"
#include "init/io/free_memory.h"
#include "init/sys/bulk/write_window.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::bulk {
namespace {

constexpr int kLogPaceFd = 24;  // in a child
constexpr uint64_t kWriteStep = WriteWindow::kSmallest.count;
constexpr Duration kLogSyncCounts = std::chrono::seconds(3);

// This is shared memory.
struct LogPace {
  std::atomic<int64_t> took_ns, ended_ns;
};

struct Pacer {
  kernel::Fd log_file;
  LogPace* log = nullptr;
  std::mutex mutex;  // guards `windows`
  std::map<uint64_t, WriteWindow> windows;  // by device
};

// It is never destroyed, since a write to a disk that hangs may outlast main().
Pacer& pacer() {
  static auto* const one = new Pacer;
  return *one;
}

Result<> map_log_pace(int fd, int protection) {
  void* page = ::mmap(nullptr, sizeof(LogPace), protection, MAP_SHARED, fd, 0);
  if (page == MAP_FAILED) return Error::from_errno(errno, "map the pacer's memory");
  pacer().log = static_cast<LogPace*>(page);
  return {};
}

Result<Duration> timed_write_back(const kernel::Fd& file, std::string_view name, uint64_t offset, uint64_t size,
                                  unsigned flags) {
  const MonoTime began = io::system_clock().now();
  if (::sync_file_range(file.get(), static_cast<off_t>(offset), static_cast<off_t>(size), flags) != 0 &&
      errno != ENOSYS)
    return Error::from_errno(errno, "write " + std::string(name));
  return io::system_clock().now() - began;
}

// A disk serves its queue roughly in order, so a wait for this file also covers the small files before it.
Result<> write_step(const kernel::Fd& file, std::string_view name, uint64_t device, uint64_t offset, uint64_t size) {
  STEPPE_TRY(const Duration blocked, timed_write_back(file, name, offset, size, SYNC_FILE_RANGE_WRITE));
  std::unique_lock lock(pacer().mutex);
  WriteWindow& window = pacer().windows[device];
  if (!window.add(size, blocked)) return {};
  lock.unlock();

  STEPPE_TRY(const Duration waited, timed_write_back(file, name, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE));
  lock.lock();
  const Duration rest = window.drained(waited, recent_log_sync());
  lock.unlock();

  std::this_thread::sleep_for(rest);
  return {};
}

uint64_t start_of_step(uint64_t offset) { return offset - offset % kWriteStep; }
uint64_t position_of(const kernel::Fd& file) { return std::max<off_t>(0, ::lseek(file.get(), 0, SEEK_CUR)); }

}  // namespace

Result<> write_out(const kernel::Fd& file, std::string_view name, uint64_t offset, uint64_t size) {
  if (size == 0) return {};
  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(file, name));
  if (info.type != kernel::FileType::kFile) return {};

  for (const uint64_t end = offset + size; offset < end; offset += kWriteStep)
    STEPPE_TRY_VOID(write_step(file, name, info.device, offset, std::min(kWriteStep, end - offset)));
  return {};
}

Result<> write(const kernel::Fd& file, std::string_view name, ByteView data) {
  if (data.size() >= io::kLargeBufferBytes) io::keep_freed_buffers();
  STEPPE_TRY_VOID(kernel::write_all(file, name, data));
  const uint64_t end = position_of(file);
  const uint64_t first = start_of_step(end - std::min<uint64_t>(end, data.size()));
  return write_out(file, name, first, start_of_step(end) - first);
}

Result<> close(kernel::Fd& file, std::string_view name) {
  const uint64_t end = position_of(file);
  STEPPE_TRY_VOID(write_out(file, name, start_of_step(end), end % kWriteStep));
  return file.close();
}

Result<> follow_log_syncs() {
  kernel::Fd file(::memfd_create("log-pace", MFD_CLOEXEC | MFD_ALLOW_SEALING));
  if (!file || ::ftruncate(file.get(), sizeof(LogPace)) != 0)
    return Error::from_errno(errno, "make the pacer's memory");
  STEPPE_TRY_VOID(map_log_pace(file.get(), PROT_READ | PROT_WRITE));

  if (::fcntl(file.get(), F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_FUTURE_WRITE | F_SEAL_SEAL) != 0)
    return Error::from_errno(errno, "seal the pacer's memory");
  pacer().log_file = std::move(file);
  return {};
}

void note_log_sync(Duration took) {
  if (!pacer().log_file) return;
  pacer().log->took_ns = took.count();
  pacer().log->ended_ns = io::system_clock().now().ns;
}

Duration recent_log_sync() {
  const LogPace* log = pacer().log;
  if (log == nullptr || io::system_clock().now() - MonoTime{log->ended_ns.load()} > kLogSyncCounts) return {};
  return Duration(log->took_ns.load());
}

void offer_to(io::SpawnOptions& child) {
  if (pacer().log_file) child.descriptors.emplace_back(pacer().log_file.get(), kLogPaceFd);
}

void follow_parent() {
  if (map_log_pace(kLogPaceFd, PROT_READ).ok()) ::close(kLogPaceFd);
}

}  // namespace steppe::bulk
