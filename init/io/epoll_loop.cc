#include "init/io/epoll_loop.h"

#include <pthread.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <thread>
#include <vector>

#include "init/base/assert.h"
#include "init/io/spare_threads.h"
#include "init/io/thread_start.h"
#include "init/io/timer_queue.h"

namespace steppe::io {
namespace {

// Threads for blocking calls. Work that is queued when the pool is destroyed still runs.
class Pool {
 public:
  Pool(Loop& loop, size_t threads) : loop_(loop), limit_(threads) {}
  ~Pool() {
    {
      const std::lock_guard lock(mutex_);
      closing_ = true;
    }
    wake_.notify_all();
    for (const pthread_t thread : threads_) pthread_join(thread, nullptr);
    for (Work& work : queue_) work();  // left over if no thread could be started
  }

  void submit(Work work) {
    std::unique_lock lock(mutex_);
    queue_.push_back(std::move(work));
    add_thread();
    lock.unlock();  // or the thread wakes only to wait for it
    wake_.notify_one();
  }

 private:
  // Requires the lock. While the kernel refuses threads, work stays queued.
  void add_thread() {
    if (idle_ >= queue_.size() || threads_.size() >= limit_) return;
    const Result<pthread_t> thread = start_thread([this] { serve(); });
    if (thread.ok()) return threads_.push_back(*thread);
    if (std::exchange(retrying_, true)) return;

    loop_.start_timer(loop_.now() + std::chrono::milliseconds(50), [this] {
      const std::lock_guard lock(mutex_);
      retrying_ = false;
      add_thread();
    });
  }

  void serve() {
    pthread_setname_np(pthread_self(), "steppe-pool");
    std::unique_lock lock(mutex_);
    while (true) {
      ++idle_;
      wake_.wait(lock, [this] { return closing_ || !queue_.empty(); });
      --idle_;
      if (queue_.empty()) return;
      Work work = std::move(queue_.front());
      queue_.pop_front();
      lock.unlock();
      work();
      work = {};
      lock.lock();
    }
  }

  Loop& loop_;
  const size_t limit_;
  std::mutex mutex_;
  std::condition_variable wake_;
  std::deque<Work> queue_;
  std::vector<pthread_t> threads_;
  size_t idle_ = 0;
  bool closing_ = false, retrying_ = false;
};

class Epoll final : public EpollLoop {
 public:
  Epoll(int epoll, int event, size_t pool_threads) : epoll_(epoll), event_(event), pool_(std::make_unique<Pool>(*this, pool_threads)), spare_(std::make_unique<SpareThreads>(*this, pool_threads)) {}

  ~Epoll() override {
    spare_.reset();
    pool_.reset();  // its last callbacks are posted to us and dropped
    close(event_);
    close(epoll_);
  }

  MonoTime now() const override { return system_clock().now(); }
  WallTime wall() const override { return system_clock().wall(); }
  bool on_thread() const override { return thread_.load(std::memory_order_acquire) == std::this_thread::get_id(); }

  void post(Work work) override {
    bool wake = false;
    {
      const std::lock_guard lock(mutex_);
      wake = posted_.empty() && !on_thread();
      posted_.push_back(std::move(work));
    }
    if (wake) signal_event();
  }

  TimerId start_timer(MonoTime at, Work work) override { return timers_.start(at, std::move(work)); }
  void cancel_timer(TimerId id) override { timers_.cancel(id); }

  Result<WatchId> watch(int fd, Readiness readiness, Work work) override {
    if (fd < 0) return Error::from_errno(EBADF, "epoll_ctl");
    Watched& watched = entry_of(fd);
    Slot& slot = readiness == Readiness::kReadable ? watched.read : watched.write;
    STEPPE_ASSERT(slot.id == 0);
    slot.id = ++watches_ << 32 | static_cast<uint32_t>(fd + 1);
    slot.work = std::move(work);
    if (Result<> updated = update(fd, watched); !updated.ok()) {
      slot = {};
      forget_unwatched(watched);
      return std::move(updated).error();
    }
    return slot.id;
  }

  void unwatch(WatchId id) override {
    if (id == 0) return;
    const int fd = static_cast<int>(id & UINT32_MAX) - 1;
    Watched& watched = entry_of(fd);
    if (watched.read.id != id && watched.write.id != id) return;

    const Work dropped = take(watched.read.id == id ? watched.read : watched.write);
    static_cast<void>(update(fd, watched));
    forget_unwatched(watched);
  }

  void keep(int fd) override {
    if (fd >= 0) entry_of(fd).kept = true;
  }

  void closing(int fd) override {
    if (static_cast<size_t>(fd) >= watched_.size()) return;
    Watched& watched = watched_[fd];
    watched.kept = false;
    static_cast<void>(update(fd, watched));
    forget_unwatched(watched);
  }

  void run_on_pool(Work work, Work done) override {
    pool_->submit([this, work = std::move(work), done = std::move(done)]() mutable {
      work();
      post(std::move(done));
    });
  }

  void run_on_spare_thread(Work work, Work done) override { spare_->submit(std::move(work), std::move(done)); }
  bool spare_threads_busy() const override { return spare_->busy(); }

  void run() override {
    thread_.store(std::this_thread::get_id(), std::memory_order_release);
    while (!stopping_.exchange(false)) turn();
    thread_.store({}, std::memory_order_release);
  }

  void stop() override {
    stopping_.store(true);
    signal_event();
  }

 private:
  struct Slot {
    WatchId id = 0;
    Work work;
  };
  struct Watched {
    Slot read, write;
    uint32_t events = 0;  // that the kernel tells us
    bool kept = false;    // until closing()
  };

  static constexpr uint32_t kReadEvents = EPOLLIN | EPOLLRDHUP;
  // How long posted work may beget more before descriptors and timers have their turn.
  static constexpr Duration kChained = std::chrono::microseconds(200);

  // Valid until the next call.
  Watched& entry_of(int fd) {
    if (static_cast<size_t>(fd) >= watched_.size()) watched_.resize(static_cast<size_t>(fd) + 1);
    return watched_[fd];
  }

  static void forget_unwatched(Watched& watched) {
    if (watched.read.id == 0 && watched.write.id == 0 && !watched.kept) watched.events = 0;
  }

  void signal_event() const {
    const uint64_t one = 1;
    static_cast<void>(!write(event_, &one, sizeof one));
  }

  // EPOLLONESHOT would need a re-arm for the other direction anyway: the set is rewritten instead. Of a kept descriptor the
  // kernel goes on telling when it can be read: most are waited for again before they can.
  enum class Rest : uint8_t { kTold, kSilent };
  Result<> update(int fd, Watched& watched, Rest rest = Rest::kTold) const {
    epoll_event event{};
    event.data.fd = fd;
    event.events = (watched.read.id ? kReadEvents : 0u) | (watched.write.id ? EPOLLOUT : 0u);
    if (watched.kept && rest == Rest::kTold) event.events |= watched.events & kReadEvents;
    if (event.events == watched.events) return {};
    const int op = event.events == 0 ? EPOLL_CTL_DEL : watched.events == 0 ? EPOLL_CTL_ADD : EPOLL_CTL_MOD;
    if (epoll_ctl(epoll_, op, fd, &event) != 0 && !(op == EPOLL_CTL_DEL && (errno == EBADF || errno == ENOENT))) {
      return Error::from_errno(errno, "epoll_ctl");
    }
    watched.events = event.events;
    return {};
  }

  int timeout_ms() const {
    {
      const std::lock_guard lock(mutex_);
      if (!posted_.empty()) return 0;
    }
    if (timers_.empty()) return -1;
    const int64_t left = timers_.earliest().ns - now().ns;
    if (left <= 0) return 0;
    return static_cast<int>(std::min<int64_t>((left + 999'999) / 1'000'000, 60'000));
  }

  void turn() {
    epoll_event events[64];
    const int count = epoll_wait(epoll_, events, 64, timeout_ms());
    STEPPE_ASSERT(count >= 0 || errno == EINTR);
    for (int i = 0; i < count; ++i) {
      if (events[i].data.fd == event_) {
        uint64_t drained;
        static_cast<void>(!read(event_, &drained, sizeof drained));
      } else {
        dispatch(events[i].data.fd, events[i].events);
      }
    }
    run_timers();
    const MonoTime enough = now() + kChained;
    while (run_posted() && now() < enough) {
    }
  }

  void dispatch(int fd, uint32_t events) {
    Watched& watched = entry_of(fd);
    Work reader, writer;
    const bool broken = events & (EPOLLERR | EPOLLHUP);
    if ((events & (EPOLLIN | EPOLLRDHUP) || broken) && watched.read.id != 0) reader = take(watched.read);
    if ((events & EPOLLOUT || broken) && watched.write.id != 0) writer = take(watched.write);
    // Told of what nobody waits for: it would be told again and again.
    static_cast<void>(update(fd, watched, reader || writer ? Rest::kTold : Rest::kSilent));
    forget_unwatched(watched);
    if (reader) reader();
    if (writer) writer();
  }

  static Work take(Slot& slot) { return std::exchange(slot, {}).work; }

  void run_timers() {
    const MonoTime due = now();
    while (!timers_.empty() && timers_.earliest() <= due) timers_.take_earliest()();
  }

  // What is there now. Whether there was any.
  bool run_posted() {
    {
      const std::lock_guard lock(mutex_);
      if (posted_.empty()) return false;
      running_.swap(posted_);
    }
    for (Work& work : running_) {
      work();
      work = {};
    }
    running_.clear();
    return true;
  }

  const int epoll_;
  const int event_;
  std::atomic<std::thread::id> thread_;
  std::atomic<bool> stopping_ = false;
  TimerQueue timers_;
  std::vector<Watched> watched_;  // by descriptor
  uint64_t watches_ = 0;  // an id is this count above its descriptor plus one
  mutable std::mutex mutex_;
  std::vector<Work> posted_;  // guarded by mutex_
  std::vector<Work> running_;
  std::unique_ptr<Pool> pool_;
  std::unique_ptr<SpareThreads> spare_;
};

}  // namespace

Result<std::unique_ptr<EpollLoop>> EpollLoop::create(size_t pool_threads) {
  STEPPE_ASSERT(pool_threads >= 1);
  const int epoll = epoll_create1(EPOLL_CLOEXEC);
  if (epoll < 0) return Error::from_errno(errno, "epoll_create1");
  const int event = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  if (event < 0) {
    const int number = errno;
    close(epoll);
    return Error::from_errno(number, "eventfd");
  }
  epoll_event interest{};
  interest.events = EPOLLIN;
  interest.data.fd = event;
  STEPPE_ASSERT(epoll_ctl(epoll, EPOLL_CTL_ADD, event, &interest) == 0);
  return std::unique_ptr<EpollLoop>(std::make_unique<Epoll>(epoll, event, pool_threads));
}

}  // namespace steppe::io
