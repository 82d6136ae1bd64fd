#include "agent/raft/node.h"

#include <algorithm>
#include <format>

#include "agent/raft/node_transfer.h"
#include "init/base/assert.h"
#include "init/base/text.h"
#include "init/sys/bulk/pacer.h"

namespace steppe::raft {
namespace {

const char* role_name(Role role) {
  switch (role) {
    case Role::kFollower: return "follower";
    case Role::kCandidate: return "candidate";
    case Role::kLeader: return "leader";
    case Role::kPreCandidate: return "pre-candidate";
  }
  return "unknown";
}

std::string id_list(const std::vector<PeerId>& ids) {
  std::string out;
  for (const PeerId id : ids) out += std::format("{}{}", out.empty() ? "" : " ", id);
  return out;
}

constexpr Duration kSpaceRetry = std::chrono::seconds(1);
constexpr Duration kReserveOpenFor = std::chrono::minutes(5);
// A disk that a task saturates takes seconds for a sync. One that takes longer than this has failed.
constexpr Duration kStalledAfter = std::chrono::seconds(10);
constexpr Duration kSnapshotRetry = std::chrono::minutes(1);  // kSpaceRetry, when a follower waits for one
// Followers that lose their leader at the same moment campaign one after the other, so that their votes do not split.
constexpr Duration kFirstCampaign = std::chrono::milliseconds(10), kNextCampaign = std::chrono::milliseconds(60);
// The engine holds the log since the last snapshot in memory, so a small state is saved long before the limits of its settings.
constexpr Bytes kSmallLog = Bytes::kib(512), kSmallState = Bytes::mib(4);
constexpr uint64_t kLogToState = 2, kStateToLog = 3;
constexpr Duration kBetweenEarlySnapshots = std::chrono::seconds(10);
// A server that may have lost an entry lets the others elect a leader, which has it. They may need its vote, though.
constexpr int64_t kAbstainedElections = 10;
constexpr const char* kSnapshotPart = "snapshot.part";

Duration usual_timeout(const NodeSettings& settings) {
  return settings.tick * static_cast<int64_t>(settings.election_ticks);
}

// Counts no further than just past `limit`.
io::Task<Result<uint64_t>> size_up_to(std::unique_ptr<SnapshotSource> image, Bytes limit) {
  uint64_t size = 0;
  while (size <= limit.count) {
    STEPPE_CO_TRY(const std::string chunk, co_await image->next());
    if (chunk.empty()) break;
    size += chunk.size();
  }
  co_return size;
}

}  // namespace

struct Node::Pending {
  explicit Pending(io::Loop& loop) : waiter(loop) {}
  io::Waiter waiter;
  Term term = 0;
  OnFullDisk full = OnFullDisk::kWait;
  Index index = 0;  // of a read: what the machine must have applied; 0 = not confirmed yet
};

Node::Node(Parts parts, NodeSettings settings)
    : parts_(std::move(parts)),
      settings_(std::move(settings)),
      pace_(parts_.pace != nullptr ? *parts_.pace : own_pace_),
      timing_(pace_, usual_timeout(settings_)),
      scope_(parts_.loop),
      work_(parts_.loop) {
  pace_.set_min_margin(usual_timeout(settings_) * (settings_.multiplier - 1));
}

Node::~Node() { STEPPE_ASSERT(state_ != State::kRunning); }

io::Task<Result<>> Node::start() {
  STEPPE_ASSERT(state_ == State::kNew);
  STEPPE_CO_TRY(const SnapshotPoint point, co_await find_newest_snapshot(parts_.directory));
  const DiskLog::Settings log_settings{
      .segment = settings_.segment, .max_entry = settings_.max_entry, .seal = settings_.seal, .reserve = {settings_.segment.count / 4}};
  ConfState boot;
  boot.voters = settings_.boot;
  auto opened = co_await DiskLog::open(parts_.directory, log_settings, point, std::move(boot));
  if (!opened.ok()) co_return std::move(opened).error().wrap("open the raft log");
  const Index last_index = opened->saved.entries.empty() ? point.index : opened->saved.entries.back().index;
  log_was_damaged_ = !opened->garbled_file.empty();
  if (log_was_damaged_) {
    parts_.logger.warn("dropped the garbled end of the raft log: it may have held the last acknowledged write",
                       {{"last_index", last_index}, {"kept_in", opened->garbled_file}});
  } else if (opened->torn) {
    parts_.logger.info("dropped an unacknowledged write that a crash had cut", {{"last_index", last_index}});
  }
  STEPPE_CO_TRY_VOID(co_await remove_unfinished_snapshots(parts_.directory));
  STEPPE_CO_TRY_VOID(co_await remove_old_snapshots(parts_.directory, point.index));
  if (point.index != 0) STEPPE_CO_TRY_VOID(co_await restore_newest(point));
  applied_ = opened->saved.snapshot.index;
  applied_term_ = opened->saved.snapshot.term;
  const EngineSettings engine_settings{.id = settings_.id,
                                       .election_ticks = settings_.election_ticks,
                                       .heartbeat_ticks = settings_.heartbeat_ticks,
                                       .max_uncommitted = settings_.max_uncommitted};
  auto engine = Engine::create(engine_settings, opened->saved);
  if (!engine.ok()) co_return std::move(engine).error();
  engine_ = *std::move(engine);
  log_ = std::move(opened->log);
  if (parts_.wrap_log) log_ = parts_.wrap_log(std::move(log_));
  state_ = State::kRunning;
  snapshot_at_ = parts_.loop.now();
  note_state();
  const ConfState members = engine_->conf_state();
  if (members.voters == std::vector<PeerId>{settings_.id} && members.voters_outgoing.empty()) (void)engine_->campaign();
  else if (log_was_damaged_) abstains_since_ = parts_.loop.now();
  incoming_ = std::make_unique<Incoming>(parts_.loop);
  scope_.spawn(run());
  scope_.spawn(tick_loop());
  scope_.spawn(receive_chunks());
  co_return {};
}

io::Task<Result<>> Node::restore_newest(const SnapshotPoint& point) {
  auto reader = co_await SnapshotReader::open(parts_.directory, SnapshotName{point.index, point.term}.text());
  if (!reader.ok()) co_return std::move(reader).error();
  restoring_ = true;
  const std::unique_ptr<StagedState> staged = std::move(staged_);
  Result<> restored = co_await (staged ? staged->install() : parts_.machine.restore(**reader));
  restoring_ = false;
  STEPPE_CO_TRY_VOID(std::move(restored).wrap("restore the state from a snapshot"));
  applied_ = snapshot_index_ = point.index;
  applied_term_ = point.term;
  bytes_since_snapshot_ = 0;
  if (!staged) snapshot_size_ = (*reader)->bytes_read();
  co_return {};
}

io::Task<void> Node::stop() {
  if (state_ != State::kRunning) co_return;
  scope_.request_stop();
  incoming_->frames.close();
  end_waiters("this server is shutting down");
  kick();
  co_await scope_.join();
  parts_.loop.cancel_timer(notice_timer_);
  staged_.reset();
  if (!failed_) {
    const Result<> closed = co_await log_->close();
    if (!closed.ok()) parts_.logger.warn("raft log not closed in order", {{"error", closed.error()}});
  }
  state_ = State::kStopped;
}

io::Task<void> Node::run() {
  while (!scope_.token().stop_requested() && !failed_) {
    work_.reset();
    note_state();
    if (engine_->has_ready()) {
      Result<> handled = co_await handle(engine_->ready());
      if (!handled.ok() && !scope_.token().stop_requested()) fail(std::move(handled).error());
      continue;
    }
    if (std::exchange(mark_due_, false)) {
      Result<> marked = co_await on_disk(log_->mark());
      if (!marked.ok() && !scope_.token().stop_requested()) fail(std::move(marked).error());
      if (snapshot_due()) scope_.spawn(snapshot_in_background());  // a lone server that is idle gets no Ready
      continue;
    }
    (void)co_await work_.wait({.stop = scope_.token()});
  }
}

io::Task<void> Node::tick_loop() {
  while (!scope_.token().stop_requested() && !failed_) {
    const MonoTime due = parts_.loop.now() + settings_.tick;
    (void)co_await io::sleep_until(parts_.loop, due, scope_.token());
    if (scope_.token().stop_requested() || failed_) break;

    const MonoTime now = parts_.loop.now();
    pace_.note(pace::Delay::kLateness, now - due, now);
    report_pace();
    if (abstains_since_ && now - *abstains_since_ >= kAbstainedElections * timing_.election_timeout(now))
      abstains_since_.reset();

    // A late loop has not listened meanwhile, so it makes up only for the lateness that its timeout allows for. If it made
    // up for none, a starved follower would take minutes to miss its leader.
    const bool makes_up = leadership_.role != Role::kLeader && !settings_.fixed_timeout;
    const int64_t missed = makes_up ? std::min(now - due, pace_.margin(now) / 4) / settings_.tick : 0;
    for (int64_t tick = 0; tick <= missed && !diverged_ && !abstains_since_; ++tick) tick_engine();

    if (on_disk_since_ && now - *on_disk_since_ > pace_.extend(kStalledAfter, now) && !std::exchange(stalled_, true))
      parts_.logger.error("the disk of the raft log does not answer: writes wait for it, or for another leader");
    if (disk_is_slow()) repeat_heartbeats();
    if (starved_ || stalled_) note_state();  // run() waits for the disk, while the others may have elected another leader
    mark_due_ = true;
    kick();
  }
}

void Node::tick_engine() {
  if (settings_.fixed_timeout) return engine_->tick();

  // A vote leaves only when it is on disk, so nobody can have answered it yet.
  const Role role = engine_->status().role;
  if (role != Role::kLeader && disk_is_slow()) return;
  if (!timing_.tick_counts(parts_.loop.now())) return engine_->tick_heartbeat();

  engine_->tick();
  // A failed pre-vote does not count: its peers may be down, and the election should be quick when they return.
  const bool timed_out = (role == Role::kCandidate || role == Role::kLeader) && engine_->status().role != role;
  if (timed_out) timing_.back_off(parts_.loop.now());
}

void Node::report_pace() {
  const MonoTime now = parts_.loop.now();
  if (const std::optional<std::string> probe = timing_.take_probe(now)) broadcast(*probe);
  if (!timing_.take_news(now)) return;

  const auto text = [](Duration time) { return format_duration(std::chrono::round<std::chrono::milliseconds>(time)); };
  const pace::Readings readings = pace_.readings(now);
  parts_.logger.info("timeouts follow the pace", {{"election_timeout", text(timing_.election_timeout(now))},
                                                  {"sync", text(readings.sync)},
                                                  {"round_trip", text(readings.round_trip)},
                                                  {"lateness", text(readings.lateness)}});
}

pace::Readings Node::readings_of(PeerId member) const {
  const MonoTime now = parts_.loop.now();
  return member == settings_.id ? pace_.readings(now) : timing_.readings_of(member, now);
}

io::Task<Result<>> Node::handle(Ready ready) {
  // What followers are sent now they write while our own disk does, and answer meanwhile.
  const io::Meanwhile meanwhile = ready.messages.empty() ? io::Meanwhile::kNothing : io::Meanwhile::kOthers;
  send(std::move(ready.messages));
  if (!ready.has_snapshot) incoming_->accepted = false;
  const std::optional<SnapshotPoint> snapshot = ready.has_snapshot ? std::optional(ready.snapshot) : std::nullopt;
  const bool changes_members = std::ranges::any_of(ready.committed, [](const Entry& entry) { return entry.type != EntryType::kNormal; });
  // What the engine hands out as committed is on this disk already: its proposers need not wait for the next entries' sync.
  if (leadership_.established && !changes_members) {
    STEPPE_CO_TRY_VOID(apply(std::exchange(ready.committed, {})));
    resolve_applied();
  }
  STEPPE_CO_TRY_VOID(co_await persist(ready, meanwhile));
  engine_->persisted(ready.number);
  if (snapshot) {
    STEPPE_CO_TRY_VOID(co_await restore_newest(*snapshot));
    engine_->applied(snapshot->index);
    ++snapshots_installed_;
    (void)co_await remove_old_snapshots(parts_.directory, snapshot->index);
  }
  send(std::move(ready.messages_after_persist));
  // A member must not wake up with older members than those it acted with.
  if (changes_members && unwritten_hard_) {
    LogBatch batch;
    batch.hard = unwritten_hard_;
    STEPPE_CO_TRY_VOID(co_await write_log(std::move(batch)));
  }
  STEPPE_CO_TRY_VOID(apply(std::move(ready.committed)));
  for (const auto& read : ready.reads) {
    const auto found = reads_.find(read.context.size() == 8 ? load_le<uint64_t>(read.context.data()) : 0);
    if (found != reads_.end()) found->second->index = read.index;
  }
  note_state();
  resolve_applied();
  if (snapshot_due()) scope_.spawn(snapshot_in_background());
  if (!preparing_) {
    preparing_ = true;
    scope_.spawn(prepare_segment());
  }
  co_return {};
}

bool Node::snapshot_due() const {
  if (snapshotting_) return false;
  const bool wanted = engine_->status().snapshot_wanted;
  if (snapshot_failed_ && parts_.loop.now() < *snapshot_failed_ + (wanted ? kSpaceRetry : kSnapshotRetry)) return false;

  const bool outweighs_state = bytes_since_snapshot_ >= std::max(kSmallLog.count, kLogToState * snapshot_size_);
  if (outweighs_state && snapshot_size_ <= kSmallState.count && parts_.loop.now() >= snapshot_at_ + kBetweenEarlySnapshots) return true;

  // A snapshot costs as much as the state is large, so the limits grow with it. A log is about three times as dense.
  const uint64_t times = std::max<uint64_t>(1, snapshot_size_ / settings_.large_state.count);
  const uint64_t bytes = std::max(settings_.snapshot_bytes.count, snapshot_size_ / kStateToLog);
  return wanted || (applied_ - snapshot_index_) / times >= settings_.snapshot_entries || bytes_since_snapshot_ >= bytes ||
         log_->counters().live_segments * settings_.segment.count > bytes;
}

io::Task<Result<>> Node::persist(Ready& ready, io::Meanwhile meanwhile) {
  if (ready.has_hard) unwritten_hard_ = ready.hard;
  if (!ready.must_sync) co_return {};
  LogBatch batch;
  batch.meanwhile = meanwhile;
  if (ready.has_snapshot) {
    STEPPE_CO_TRY_VOID(co_await install(ready.snapshot));
    batch.reset = ready.snapshot;
  }
  for (const Entry& entry : ready.entries) bytes_since_snapshot_ += entry.data.size() + kRecordHeaderSize;
  batch.entries = std::move(ready.entries);
  batch.hard = unwritten_hard_;
  co_return co_await write_log(std::move(batch));
}

bool Node::disk_is_slow() const {
  return on_disk_since_ && !stalled_ && parts_.loop.now() - *on_disk_since_ > settings_.tick;
}

io::Task<Result<>> Node::on_disk(io::Task<Result<>> operation) {
  on_disk_since_ = parts_.loop.now();
  Result<> done = co_await std::move(operation);

  on_disk_since_.reset();
  if (std::exchange(stalled_, false)) parts_.logger.info("the disk of the raft log answers again");
  co_return done;
}

// Among several voters, one that held writes back would miss its heartbeats, and the elections would use the reserve up.
bool Node::may_use_reserve() const {
  const ConfState members = engine_->conf_state();
  const bool is_alone = members.voters == std::vector<PeerId>{settings_.id} && members.voters_outgoing.empty();
  return !is_alone || !leadership_.established || (reserve_opened_ && parts_.loop.now() - *reserve_opened_ < kReserveOpenFor);
}

io::Task<Result<>> Node::write_log(LogBatch batch) {
  while (!batch.empty()) {
    const MonoTime began = parts_.loop.now();
    const Result<> written = co_await on_disk(log_->write(batch));
    const MonoTime now = parts_.loop.now();
    pace_.note(pace::Delay::kSync, now - began, now);
    bulk::note_log_sync(now - began);

    if (written.ok()) break;
    if (written.error().code() != Code::kExhausted) co_return Error(written.error());
    const bool had_reserve = batch.may_use_reserve;
    batch.may_use_reserve = may_use_reserve();
    if (batch.may_use_reserve && !had_reserve) continue;

    starve(written.error());
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(parts_.loop, kSpaceRetry, scope_.token()));
  }
  if (starved_) parts_.logger.info("there is space for the raft log again");
  starved_.reset();
  unwritten_hard_.reset();
  co_return {};
}

// Those who asked for it hear at once that their write waits for space; it may still be committed.
void Node::starve(const Error& error) {
  if (!starved_) parts_.logger.error("no space for the raft log: writes wait until there is", {{"error", error}});
  const char* way_out = may_use_reserve() ? "" : ". `job stop` still works";
  starved_ = Error(Code::kExhausted, std::format("no space for the raft log, free some on the disk of the data directory: {}{}", error.message(), way_out));
  refuse_starved();
}

void Node::refuse_starved() {
  for (auto at = pending_.begin(); at != pending_.end();) {
    if (patient_ && at->second->full == OnFullDisk::kWait) {
      ++at;
      continue;
    }
    at->second->waiter.complete(*starved_);
    at = pending_.erase(at);
  }
}

void Node::refuse_without_space() {
  patient_ = false;
  if (starved_) refuse_starved();
}

Result<> Node::apply(std::vector<Entry> committed) {
  if (committed.empty()) return {};
  const Index last = committed.back().index;
  const Term last_term = committed.back().term;
  // Runs of data between membership changes, in order; a leader's first entry of its term is empty.
  std::vector<Entry> data;
  const auto flush = [this, &data]() -> Result<> {
    const std::vector<Entry> now = std::exchange(data, {});
    if (now.empty()) return {};
    return parts_.machine.apply(now);
  };
  for (Entry& entry : committed) {
    STEPPE_ASSERT(entry.index > applied_);
    if (entry.type == EntryType::kNormal) {
      if (!entry.data.empty()) data.push_back(std::move(entry));
      continue;
    }
    STEPPE_TRY_VOID(flush());
    const auto conf = engine_->apply_conf_entry(entry);
    if (conf.ok()) {
      parts_.logger.info("raft members", {{"index", entry.index}, {"voters", id_list(conf->voters)}, {"outgoing", id_list(conf->voters_outgoing)}, {"learners", id_list(conf->learners)}});
    } else {
      parts_.logger.warn("a committed membership change does not apply", {{"index", entry.index}, {"error", conf.error()}});
    }
  }
  STEPPE_TRY_VOID(flush());
  applied_ = last;
  applied_term_ = last_term;
  engine_->applied(last);
  return {};
}

void Node::note_state() {
  const EngineStatus status = engine_->status();
  if (drawn_ != std::pair{status.term, status.role}) {
    drawn_.emplace(status.term, status.role);
    const Result<> set = engine_->set_election_timeout(settings_.election_ticks + parts_.rng.below(settings_.election_ticks));
    STEPPE_ASSERT(set.ok());
  }
  const bool leads = status.role == Role::kLeader;
  const Leadership now{.role = status.role, .leader = status.leader, .term = status.term, .established = leads && applied_term_ == status.term};
  if (now == leadership_) return;
  const bool lost = leadership_.role == Role::kLeader && (!leads || now.term != leadership_.term);
  const bool told = now.role != leadership_.role || now.leader != leadership_.leader;
  leadership_ = now;
  if (lost) end_waiters("leadership was lost");
  if (told) parts_.logger.info("raft role", {{"role", role_name(now.role)}, {"leader", now.leader}, {"term", now.term}});
  if (parts_.on_leadership) parts_.on_leadership(leadership_);
}

Result<> Node::check_running() const {
  if (failed_) return Error(Code::kUnavailable, "raft stopped after a failure: " + failed_->message());
  if (state_ != State::kRunning || scope_.token().stop_requested()) return Error(Code::kUnavailable, "raft is not running");
  return {};
}

io::Task<Result<Index>> Node::propose(std::string data, io::Deadline deadline, OnFullDisk full) {
  STEPPE_CO_TRY_VOID(check_running());
  if (starved_ && (full == OnFullDisk::kRefuse || !patient_)) co_return Error(*starved_);
  if (full == OnFullDisk::kUseReserve) reserve_opened_ = parts_.loop.now();
  if (data.empty()) co_return Error(Code::kInvalid, "an empty log entry");
  if (data.size() > settings_.max_entry.count) {
    co_return Error(Code::kInvalid, std::format("a log entry of {} bytes: at most {} are allowed", data.size(), settings_.max_entry.count));
  }
  if (pending_.size() >= settings_.max_pending) {
    co_return Error(Code::kExhausted, std::format("{} writes wait for the log already: try again later", pending_.size()));
  }
  co_return co_await wait_for(engine_->propose(as_bytes(data)), std::move(deadline), full);
}

io::Task<Result<Index>> Node::change_members(ConfChange change, io::Deadline deadline) {
  STEPPE_CO_TRY_VOID(check_running());
  co_return co_await wait_for(engine_->propose_conf_change(change), std::move(deadline), OnFullDisk::kWait);
}

io::Task<Result<Index>> Node::wait_for(Result<Index> index, io::Deadline deadline, OnFullDisk full) {
  if (!index.ok()) co_return std::move(index).error();
  note_state();  // ends what waited in an earlier term at the same indexes
  Pending pending(parts_.loop);
  pending.term = leadership_.term;
  pending.full = full;
  const bool added = pending_.emplace(*index, &pending).second;
  STEPPE_ASSERT(added);
  kick();
  Result<> done = co_await pending.waiter.wait(std::move(deadline));
  if (const auto found = pending_.find(*index); found != pending_.end() && found->second == &pending) pending_.erase(found);
  if (done.ok()) co_return *index;
  // It stands in the log whatever ended the wait.
  const bool gave_up = done.error().code() == Code::kTimeout || done.error().code() == Code::kCancelled;
  if (gave_up) co_return Error(Code::kUncertain, "wait for the commit: " + done.error().message());
  co_return std::move(done).error().wrap("wait for the commit");
}

io::Task<Result<Index>> Node::barrier(io::Deadline deadline) {
  STEPPE_CO_TRY_VOID(check_running());
  if (reads_.size() >= settings_.max_pending) co_return Error(Code::kExhausted, "too many reads wait for a confirmation");
  const uint64_t id = next_read_++;
  char context[8];
  store_le(context, id);
  STEPPE_CO_TRY_VOID(engine_->read_index(as_bytes(std::string_view(context, 8))));
  Pending pending(parts_.loop);
  reads_.emplace(id, &pending);
  kick();
  Result<> done = co_await pending.waiter.wait(std::move(deadline));
  reads_.erase(id);
  if (!done.ok()) co_return std::move(done).error().wrap("wait for the quorum's confirmation");
  co_return pending.index;
}

void Node::resolve_applied() {
  while (!pending_.empty() && pending_.begin()->first <= applied_) {
    // Same index and term: it is ours, and leaders of a term are unique. A lost leadership ended the rest.
    pending_.begin()->second->waiter.complete({});
    pending_.erase(pending_.begin());
  }
  for (const auto& [id, read] : reads_) {
    if (read->index != 0 && read->index <= applied_) read->waiter.complete({});
  }
}

// A read has done nothing; what became of a write that stands in the log is for others to say.
void Node::end_waiters(const std::string& why) {
  const Error uncertain(Code::kUncertain, why + ": whether the write commits is unknown");
  for (const auto& [index, waiting] : std::exchange(pending_, {})) waiting->waiter.complete(uncertain);
  for (const auto& [id, waiting] : reads_) waiting->waiter.complete(Error(Code::kUnavailable, why));
}

void Node::fail(Error error) {
  parts_.logger.error("raft stops until the next start", {{"error", error}});
  failed_ = error;
  leadership_ = {.term = leadership_.term};
  end_waiters("raft stopped after a failure: " + error.message());
  if (parts_.on_leadership) parts_.on_leadership(leadership_);
  if (parts_.on_failure) parts_.on_failure(error);
}

Result<> Node::transfer_leader(PeerId to) {
  STEPPE_TRY_VOID(check_running());
  STEPPE_TRY_VOID(engine_->transfer_leader(to));
  kick();
  return {};
}

void Node::peer_unreachable(PeerId peer) {
  if (!check_running().ok()) return;
  engine_->report_unreachable(peer);
  kick();
}

void Node::peer_disconnected(PeerId peer) {
  if (!check_running().ok() || diverged_) return;
  const EngineStatus status = engine_->status();
  if (status.role != Role::kFollower || status.leader != peer || !status.voter || std::exchange(leader_gone_, true)) return;
  // A follower refuses votes for one election timeout after it heard its leader: that time passes now.
  (void)engine_->set_election_timeout(2 * settings_.election_ticks - 1);
  for (uint64_t tick = 0; tick < settings_.election_ticks; ++tick) engine_->tick();
  const auto earlier = [&](PeerId voter) { return voter != peer && voter < settings_.id; };
  scope_.spawn(succeed_leader(kFirstCampaign + kNextCampaign * std::ranges::count_if(engine_->conf_state().voters, earlier)));
  kick();
}

io::Task<void> Node::succeed_leader(Duration delay) {
  const Term term = engine_->status().term;
  if (!(co_await io::sleep_for(parts_.loop, delay, scope_.token())).ok() || failed_) co_return;
  const EngineStatus status = engine_->status();
  if (std::exchange(leader_gone_, false) && status.term == term && status.role == Role::kFollower) (void)engine_->campaign();
  drawn_.reset();
  kick();
}

std::optional<Duration> Node::overdue(PeerId peer) const {
  const auto last = answered_.find(peer);
  if (last == answered_.end()) return std::nullopt;
  const Duration between_heartbeats = settings_.tick * static_cast<int64_t>(settings_.heartbeat_ticks);
  return std::max(Duration::zero(), parts_.loop.now() - last->second - between_heartbeats);
}

void Node::note_commit(Index index) {
  if (applied_ < awaited_) return;
  awaited_ = index;
  awaited_since_ = parts_.loop.now();
}

Duration Node::lag() const { return applied_ < awaited_ ? parts_.loop.now() - awaited_since_ : Duration::zero(); }

io::Task<void> Node::prepare_segment() {
  const Result<> prepared = co_await log_->prepare();
  // Not needed yet: the write that needs it says so in its turn. Tried again with every batch, told once.
  if (!prepared.ok() && !unprepared_) parts_.logger.warn("no log segment prepared", {{"error", prepared.error()}});
  unprepared_ = !prepared.ok();
  preparing_ = false;
}

io::Task<void> Node::snapshot_in_background() {
  if (snapshotting_ || restoring_) co_return;

  // One that is no longer due now is an early one. A large state would take the disk space that the log needs.
  snapshot_at_ = parts_.loop.now();
  if (!snapshot_due()) {
    snapshot_size_ = (co_await size_up_to(parts_.machine.capture(), kSmallState)).value_or(0);
    if (snapshot_size_ > kSmallState.count) co_return;
  }

  const Result<> taken = co_await take_snapshot();
  snapshot_failed_.reset();
  if (taken.ok() || scope_.token().stop_requested()) co_return;
  snapshot_failed_ = parts_.loop.now();
  parts_.logger.warn("no snapshot taken", {{"error", taken.error()}});
}

io::Task<Result<>> Node::take_snapshot() {
  STEPPE_CO_TRY_VOID(check_running());
  if (snapshotting_ || restoring_ || applied_ == snapshot_index_) co_return {};
  snapshotting_ = true;
  const Result<> saved = co_await save_snapshot({applied_, applied_term_, engine_->conf_state()});
  // On a full disk it would hold what the log needs.
  if (!saved.ok()) (void)co_await parts_.directory.remove(kSnapshotPart);
  snapshotting_ = false;
  co_return saved;
}

io::Task<Result<>> Node::save_snapshot(SnapshotPoint point) {
  const std::unique_ptr<SnapshotSource> image = parts_.machine.capture();
  const uint64_t bytes = bytes_since_snapshot_;
  auto created = co_await SnapshotWriter::create(parts_.directory, kSnapshotPart, point);
  if (!created.ok()) co_return std::move(created).error();
  snapshot_size_ = 0;
  while (!scope_.token().stop_requested()) {
    STEPPE_CO_TRY(std::string chunk, co_await image->next());
    if (chunk.empty()) break;
    snapshot_size_ += chunk.size();
    STEPPE_CO_TRY_VOID(co_await (*created)->write(std::move(chunk)));
  }
  if (scope_.token().stop_requested()) co_return Error(Code::kCancelled, "shutting down");
  STEPPE_CO_TRY_VOID(co_await (*created)->finish());
  if (failed_ || point.index <= snapshot_index_) co_return {};  // a leader's snapshot overtook it
  STEPPE_CO_TRY_VOID(engine_->snapshot_taken(point.index, point.conf));
  const uint64_t entry_size = std::max<uint64_t>(1, bytes / (point.index - snapshot_index_));  // on average
  const uint64_t kept = std::min(settings_.keep_entries, settings_.keep_bytes.count / entry_size);
  snapshot_index_ = point.index;
  bytes_since_snapshot_ -= std::min(bytes, bytes_since_snapshot_);
  ++snapshots_taken_;
  snapshot_at_ = parts_.loop.now();
  const Index first = engine_->status().first_index;
  const bool alone = point.conf.voters.size() + point.conf.voters_outgoing.size() + point.conf.learners.size() == 1;
  const Index keep_from = spare_for_peers(point.index - std::min(point.index, alone ? 0 : kept), bytes);
  if (keep_from >= first) STEPPE_CO_TRY_VOID(engine_->compact(keep_from));
  // On disk nothing behind the snapshot is ever read again.
  STEPPE_CO_TRY_VOID(co_await log_->compact(point.index));
  Index oldest = point.index;
  for (const auto& [peer, transfer] : transfers_) oldest = std::min(oldest, transfer->index);
  co_return co_await remove_old_snapshots(parts_.directory, oldest);
}

ConfState Node::members() const { return engine_ ? engine_->conf_state() : ConfState{}; }

NodeMetrics Node::metrics() const {
  NodeMetrics metrics;
  if (!engine_) return metrics;
  metrics.engine = engine_->status();
  metrics.log = log_->counters();
  if (metrics.engine.role == Role::kLeader) metrics.peers = engine_->progress();
  metrics.applied = applied_;
  metrics.snapshot = snapshot_index_;
  metrics.pending = pending_.size();
  metrics.refused_messages = refused_messages_;
  metrics.snapshots_taken = snapshots_taken_;
  metrics.snapshots_installed = snapshots_installed_;
  metrics.election_timeout = timing_.election_timeout(parts_.loop.now());
  metrics.planned_term = metrics.engine.term == planned_term_;
  return metrics;
}

}  // namespace steppe::raft
