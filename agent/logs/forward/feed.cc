#include "agent/logs/forward/feed.h"

#include <sys/stat.h>

#include <cerrno>
#include <format>

#include "init/io/backoff.h"
#include "init/io/path_file.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::logs {
namespace {

constexpr Duration kFeedPeriod = std::chrono::seconds(1), kStopGrace = std::chrono::seconds(1);
constexpr Duration kLongestRetry = std::chrono::seconds(5), kLongestEdgeRetry = std::chrono::minutes(1);
// Loki's is below the time after which a sender keeps its connection alive. Syslog gains little by long batches.
constexpr Duration kEdgeLokiBatches = std::chrono::seconds(50), kEdgeSyslogBatches = std::chrono::seconds(10);
// A save costs a card some 30 KiB. After a power cut, the lines since the last one are sent again.
constexpr Duration kEdgeSavePeriod = std::chrono::minutes(15);
constexpr Duration kWarningPeriod = std::chrono::minutes(5), kFailingAfter = std::chrono::seconds(20);

class Forwarder {
 public:
  Forwarder(ForwardContext& context, const Receiver& receiver, Feed& feed, std::stop_token stop)
      : context_(context), receiver_(receiver), feed_(feed), stop_(std::move(stop)), sender_(context, receiver) {}

  io::Task<void> run() {
    io::Loop& loop = context_.loop;
    std::optional<io::Loop::TimerId> grace;
    const std::stop_callback on_stop(
        stop_, [&] { grace = loop.start_timer(loop.now() + kStopGrace, [this] { abort_.request_stop(); }); });

    for (bool last = false; !last && !abort_.stop_requested();) {
      last = stop_.stop_requested();
      if (last || loop.now() >= next_batch_at_) {
        const bool goes_on = co_await forward_batch();
        if (!goes_on) break;
      }
      if (loop.now() >= next_save_at_) co_await save();
      if (more_) continue;

      co_await sender_.keep_alive(stop_);
      (void)co_await io::sleep_for(loop, kFeedPeriod, stop_);
    }
    co_await save();
    if (grace) loop.cancel_timer(*grace);
    note_success();
  }

 private:
  template <class Work>
  io::Task<std::invoke_result_t<Work&>> on_pool(Work work) {
    const Result<io::Permits::Held> turn = co_await context_.readers.take();
    feed_.refresh();
    co_return co_await io::run_blocking(context_.loop, std::move(work));
  }

  Duration batch_interval() const {
    const Duration on_edge = receiver_.address.is_loki() ? kEdgeLokiBatches : kEdgeSyslogBatches;
    return receiver_.batch_interval.value_or(context_.edge ? on_edge : Duration::zero());
  }

  // False: the feed has ended, or the forwarder was stopped before the batch was delivered.
  io::Task<bool> forward_batch() {
    const Result<Batch> batch = co_await on_pool([this] { return feed_.next(); });
    more_ = batch.ok() && batch->more;
    if (!batch.ok()) {
      warn("logs cannot be read for forwarding", batch.error().message());
      co_return true;
    }

    const bool delivered = co_await deliver(*batch);
    if (batch->last) unsaved_ = {};  // the feed has removed its record
    co_return delivered && !batch->last;
  }

  // Without waiting for a turn: an agent that is killed before this repeats the lines.
  io::Task<void> save() {
    if (!unsaved_) co_return;

    const Result<> saved = co_await io::run_blocking(context_.loop, std::exchange(unsaved_, {}));
    if (!saved.ok()) warn("the position of log forwarding is not saved", saved.error().message());
    if (context_.edge) next_save_at_ = context_.loop.now() + kEdgeSavePeriod;
  }

  // False: it was stopped first.
  io::Task<bool> deliver(const Batch& batch) {
    count_dropped(batch.dropped);
    const uint64_t lines = line_count(batch.groups);
    if (lines == 0) co_return true;

    io::Backoff backoff(context_.loop, context_.rng, {kFeedPeriod, context_.edge ? kLongestEdgeRetry : kLongestRetry});
    while (true) {
      const Result<Refusal> verdict = co_await sender_.deliver(batch.groups, abort_.get_token());
      if (verdict.ok()) {
        context_.counters.add(receiver_.name, {.sent = lines - verdict->lines});
        count_dropped(verdict->lines);
        if (verdict->lines == 0) note_success();
        else note_failure("a log receiver rejects lines", verdict->reason);
        break;
      }
      if (stop_.stop_requested()) co_return false;

      context_.counters.add(receiver_.name, {.errors = 1});
      note_failure("a log receiver is unavailable; its lines wait", verdict.error().message());
      count_dropped(co_await on_pool([this] { return feed_.stalled(); }));
      (void)co_await backoff.wait(stop_);
    }

    unsaved_ = feed_.checkpoint();
    if (!batch.more) next_batch_at_ = context_.loop.now() + batch_interval();
    co_return true;
  }

  // The first reason stands, since each change has the node register again.
  void note_failure(std::string_view message, const std::string& reason) {
    warn(message, reason);
    if (!failing_since_) failing_since_ = context_.loop.now();
    if (!trouble_.empty() || context_.loop.now() - *failing_since_ < kFailingAfter) return;

    trouble_ = std::format("the log receiver \"{}\" does not take its lines: {}", receiver_.name, reason);
    context_.troubles.insert(trouble_);
    context_.troubles_changed();
  }

  void note_success() {
    failing_since_.reset();
    if (trouble_.empty()) return;

    context_.troubles.extract(std::exchange(trouble_, {}));
    context_.troubles_changed();
  }

  void count_dropped(uint64_t lines) {
    context_.counters.add(receiver_.name, {.dropped = lines});
    if (lines > 0) warn("log lines were dropped", std::to_string(lines) + " lines");
  }

  // Seldom, because each warning is a line to forward. `message` is a literal.
  void warn(std::string_view message, const std::string& detail) {
    MonoTime& quiet_until = quiet_until_[message];
    if (context_.loop.now() < quiet_until) return;

    quiet_until = context_.loop.now() + kWarningPeriod;
    context_.logger.warn(message, {{"receiver", receiver_.name}, {"detail", detail}});
  }

  ForwardContext& context_;
  const Receiver& receiver_;
  Feed& feed_;
  const std::stop_token stop_;
  std::stop_source abort_;
  Sender sender_;
  bool more_ = false;  // further lines are waiting
  MonoTime next_batch_at_, next_save_at_;
  Feed::Save unsaved_;  // empty: the record is up to date
  std::optional<MonoTime> failing_since_;
  std::string trouble_;
  std::map<std::string_view, MonoTime> quiet_until_;
};

}  // namespace

io::Task<void> forward(ForwardContext& context, Receiver receiver, std::shared_ptr<Feed> feed, std::stop_token stop) {
  Forwarder forwarder(context, receiver, *feed, std::move(stop));
  co_await forwarder.run();
}

schema::ForwardingRecord RecordFile::read() const {
  schema::ForwardingRecord record;
  if (!record.ParseFromString(io::read_path(directory + "/" + name, Bytes::mib(16)).value_or(""))) record.Clear();
  return record;
}

Result<> RecordFile::write(const schema::ForwardingRecord& record) const {
  if (::mkdir(directory.c_str(), 0700) != 0 && errno != EEXIST) return Error::from_errno(errno, "mkdir " + directory);
  STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(directory));
  return tree.write(name, as_bytes(record.SerializeAsString()), 0600);
}

Result<> RecordFile::remove() const {
  STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(directory));
  return tree.remove_tree(name);
}

}  // namespace steppe::logs
