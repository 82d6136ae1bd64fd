#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <string_view>
#include <vector>

#include "agent/endpoint/failure.h"
#include "agent/server/core/changes.h"
#include "init/base/log.h"
#include "init/io/backoff.h"
#include "init/io/scope.h"

// The one loop in which the leader does its recurring work. duty_list.cc lists the duties and their timing, and each
// subject supplies a function that makes one pass. A term lasts until leadership is lost or a snapshot is restored.
//
//   state      event                                               next
//   waiting    wake(), or a watched table changes                  gathering: a burst of changes shares one pass
//   waiting    the period is over, or the time that a pass named   passing
//   gathering  `gather` is over, or hurry()                        passing
//   passing    the pass succeeds                                   resting
//   passing    the pass fails: it is logged and counted            resting, and the next is due after the backoff
//   resting    `rest` is over                                      waiting
//   any        the term ends                                       ended, once the pass and its tasks have returned
//
// The passes of one duty never overlap. A wake during a pass causes another, so none is lost.
//
// A pass is told what has changed in the duty's tables since the last pass began. The first pass of a term is told of
// all their rows in the same way, so a duty needs no separate code to recover.
namespace steppe::server {

enum class Duty : uint8_t;  // duty_list.h

struct LeaderDuty {
  // kLasting is for a duty whose first tries often fail, as in a cluster that has just started.
  enum class Warns : uint8_t { kAtOnce, kLasting };

  Duty id;
  std::string_view name;
  std::string_view failure = "a leader duty failed, and is tried again";
  Warns warns = Warns::kAtOnce;
  std::vector<TableWatch> watches = {};
  std::vector<TableWatch> follows = {};  // like `watches`, but a change waits for the next pass
  Duration delay = {};  // from the start of a term to the first pass, unless something wakes it
  std::optional<Duration> period = {};  // the longest wait between passes
  Duration gather = {};
  Duration rest = {};
  io::Backoff::Steps retry = {std::chrono::seconds(1), std::chrono::seconds(30)};
};

// What one pass of a duty is given, and what it asks of the next.
struct DutyPass {
  void again_at(MonoTime at) { next = std::min(next, at); }
  void again_in(Duration wait) { again_at(loop.now() + wait); }

  // Call it before each key. Now and then it lets the loop do other work, so take snapshots after it. kCancelled: the
  // term has ended.
  io::Task<Result<>> yield();
  // Adds all rows of a table to `changes`, as after the change of a setting that concerns them all. It yields.
  io::Task<void> add_all(TableWatch rows);

  io::Loop& loop;
  state::Store& store;
  const std::stop_token stop;
  io::Scope& tasks;  // for work that outlasts the pass; stopped and joined when the term ends
  const bool is_first;  // of this term
  Duration rest;
  MonoTime next = io::Deadline().at;
  Changes changes = {};  // If the pass fails, the next one gets what is left here.
  uint64_t steps = 0;  // calls of yield()
};

// Loop thread only.
class LeaderDuties {
 public:
  using Work = std::function<io::Task<endpoint::Outcome<>>(DutyPass&)>;

  struct Totals {
    std::string_view name;
    uint64_t passes = 0;
    uint64_t failures = 0;
    Duration time = {};
    uint64_t rows_read = 0;  // on this thread during its passes, so also by others while a pass waited
  };

  // `list` has each duty at the position of its id. The references outlive this.
  LeaderDuties(io::Loop& loop, Rng& rng, state::Store& store, log::Logger log, std::vector<LeaderDuty> list);
  ~LeaderDuties();

  void begin_term();
  // Returns when the duties of start() have ended.
  io::Task<void> end_term();

  // Runs a duty for the rest of this term. For the server's own parts.
  void start(Duty id, Work work);
  // Runs a duty in every term until `stop`, and calls `ended` after each. For owners that are stopped separately.
  io::Task<void> run(Duty id, Work work, std::stop_token stop, std::function<void()> ended = {});

  void wake(Duty id);
  // Skips the gathering before the next pass.
  void hurry(Duty id);
  // Notes an entry's changes for the duties that watch them.
  void applied(const state::Snapshot& before, const state::Snapshot& after, const state::Outcome& outcome);
  // The index of the last entry that has changed something for the duty.
  uint64_t changed_at(Duty id);
  // For a pass that has yielded and needs a consistent view: takes what the next pass would have been told.
  Changes take_changes(Duty id);

  // Counts since this server started, of the duties that have made a pass.
  std::vector<Totals> totals() const;

 private:
  struct Slot;
  struct Watcher {
    Slot* slot;
    TableWatch watched;
    bool wakes;
  };

  Slot& slot(Duty id);
  io::Task<void> serve_term(Slot& slot, Work work, std::stop_token term, std::stop_token owner);
  io::Task<void> wait_for_turn(Slot& slot, io::Deadline due);
  io::Task<void> collect_changes(Slot& slot, DutyPass& pass);
  void note(const state::Snapshot& before, const state::Snapshot& after, const state::Change& change);
  void log_failure(const LeaderDuty& duty, const Error& error, const io::Backoff& backoff);

  io::Loop& loop_;
  Rng& rng_;
  state::Store& store_;
  log::Logger log_;
  std::vector<std::unique_ptr<Slot>> slots_;
  std::map<TableName, std::vector<Watcher>> watchers_;
  std::stop_source term_;
  io::Event in_term_{loop_};
  io::Scope started_{loop_};
};

}  // namespace steppe::server
