#include "init/io/spare_threads.h"

#include <pthread.h>

#include <algorithm>
#include <condition_variable>
#include <deque>
#include <list>
#include <mutex>

#include "init/io/epoll_loop.h"
#include "init/io/thread_start.h"

namespace steppe::io {
namespace {

constexpr Duration kSpareIdleLimit = std::chrono::seconds(30);
constexpr Duration kSpareExitWait = std::chrono::seconds(1);

}  // namespace

struct SpareThreads::Shared {
  struct Call {
    Work work, done;
  };

  std::mutex mutex;  // guards all below
  std::condition_variable has_work, thread_ended;
  Loop* loop = nullptr;  // null: it is being destroyed
  size_t at_a_time = 0;
  std::deque<Call> queue;
  std::list<MonoTime> running;  // when each call began
  size_t threads = 0;

  size_t idle() const { return threads - running.size(); }
  size_t quick_calls() const {
    const MonoTime now = system_clock().now();
    return static_cast<size_t>(std::ranges::count_if(running, [now](MonoTime at) { return now - at < kSlowCall; }));
  }
};

SpareThreads::SpareThreads(Loop& loop, size_t at_a_time) : loop_(loop), shared_(std::make_shared<Shared>()) {
  shared_->loop = &loop;
  shared_->at_a_time = at_a_time;
}

SpareThreads::~SpareThreads() {
  std::deque<Shared::Call> dropped;
  std::unique_lock lock(shared_->mutex);
  shared_->loop = nullptr;
  dropped.swap(shared_->queue);

  shared_->has_work.notify_all();
  shared_->thread_ended.wait_for(lock, kSpareExitWait, [this] { return shared_->threads == 0; });
}

void SpareThreads::submit(Work work, Work done) {
  {
    const std::lock_guard lock(shared_->mutex);
    shared_->queue.push_back({std::move(work), std::move(done)});
  }
  shared_->has_work.notify_one();
  add_threads();
}

bool SpareThreads::busy() const {
  const std::lock_guard lock(shared_->mutex);
  return !shared_->running.empty();
}

void SpareThreads::add_threads() {
  Shared& shared = *shared_;
  const std::lock_guard lock(shared.mutex);
  const size_t quick = shared.quick_calls();
  while (shared.queue.size() > shared.idle() && quick + shared.idle() < shared.at_a_time &&
         shared.threads < kMaxThreads) {
    const Result<pthread_t> thread = start_thread([kept = shared_] { serve(kept); });
    if (!thread.ok()) break;  // the timer below tries again
    pthread_detach(*thread);
    ++shared.threads;
  }
  if (shared.queue.size() <= shared.idle() || std::exchange(timer_set_, true)) return;

  loop_.start_timer(loop_.now() + kSlowCall / 4, [this] {
    timer_set_ = false;
    add_threads();
  });
}

void SpareThreads::serve(const std::shared_ptr<Shared>& shared) {
  pthread_setname_np(pthread_self(), "steppe-spare");
  const auto woken = [&shared] { return shared->loop == nullptr || !shared->queue.empty(); };

  std::unique_lock lock(shared->mutex);
  while (shared->has_work.wait_for(lock, kSpareIdleLimit, woken) && shared->loop != nullptr) {
    Shared::Call call = std::move(shared->queue.front());
    shared->queue.pop_front();
    const auto entry = shared->running.insert(shared->running.end(), system_clock().now());

    lock.unlock();
    call.work();
    call.work = {};
    lock.lock();

    shared->running.erase(entry);
    if (shared->loop != nullptr) shared->loop->post(std::move(call.done));
  }

  --shared->threads;
  shared->thread_ended.notify_all();
}

}  // namespace steppe::io
