#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "agent/raft/commit_notices.h"
#include "agent/raft/engine.h"
#include "agent/raft/log.h"
#include "agent/raft/snapshot.h"
#include "agent/raft/state_machine.h"
#include "agent/raft/timing.h"
#include "agent/raft/transport.h"
#include "init/base/log.h"
#include "init/base/result.h"
#include "init/base/rng.h"
#include "init/io/disk.h"
#include "init/io/loop.h"
#include "init/io/scope.h"
#include "init/io/wait.h"

namespace steppe::raft {

struct ChunkFrame;
struct Message;

struct NodeSettings {
  PeerId id = 0;
  // The founding members, the same on each of them; ignored once there is a log. A single one (-dev)
  // leads at once. Empty: waits until a leader adds it.
  std::vector<PeerId> boot;
  Duration tick = std::chrono::milliseconds(100);
  uint64_t election_ticks = 10;            // on quick hardware (timing.h)
  int64_t multiplier = 1;                  // the election timeout is at least so many times that
  uint64_t heartbeat_ticks = 2;
  Bytes segment = Bytes::mib(8);
  Bytes max_entry = Bytes::mib(4);         // of a proposal: kInvalid beyond it
  size_t max_pending = 4096;               // proposals that wait: kExhausted beyond it
  Bytes max_uncommitted = Bytes::mib(64);
  uint64_t snapshot_entries = 8192;        // applied since the last snapshot
  Bytes snapshot_bytes = Bytes::mib(64);   // of log since the last snapshot, or of its segments
  uint64_t keep_entries = 1024;            // behind a snapshot, for followers that are a little late
  Bytes keep_bytes = Bytes::mib(32);       // of those, about
  Bytes large_state = Bytes::mib(16);      // snapshot_entries counts once for each so much of the last snapshot
  Duration snapshot_chunk_timeout = std::chrono::seconds(2);
  SealFn seal = &position_seal;            // tests plant weaker ones
  bool fixed_timeout = false;              // tests plant it
};

struct Leadership {
  Role role = Role::kFollower;
  PeerId leader = 0;  // 0: unknown
  Term term = 0;
  // We lead, and all that earlier leaders committed is applied here: leader duties may begin.
  bool established = false;
  friend bool operator==(const Leadership&, const Leadership&) = default;
};

struct NodeMetrics {
  EngineStatus engine;
  LogStore::Counters log;
  std::vector<PeerProgress> peers;  // of a leader
  Index applied = 0;
  Index snapshot = 0;
  uint64_t pending = 0;
  uint64_t refused_messages = 0;
  uint64_t snapshots_taken = 0;
  uint64_t snapshots_installed = 0;
  Duration election_timeout{};
  bool planned_term = false;  // the leader before this term handed over, or was stopped in order
};

// A member of a Raft group: the engine, its log, its snapshots and its peers, on one loop.
//
// Order of effects for one Ready (see engine.h): snapshot file, log (one fdatasync), answers to peers,
// apply, answers to proposers. While the disk works, further proposals gather in the engine and share
// the next fdatasync. Nothing is acknowledged before it is durable on a quorum.
//
//   state       events -> next                                         guard
//   new         start() -> running | (error) new                       recovery reads, it never repairs damage
//   running     disk or restore error -> failed                        a failed fsync is never repeated
//   running     no space for a segment -> running, tries each second   proposals pile up to their bound
//   running     the leader shows that this log lost entries -> lost    it answers and votes no more
//   running     stop() -> stopped                                      writes that wait end with kUncertain
//   failed      stop() -> stopped                                      proposals: kUnavailable
class Node {
 public:
  struct Parts {
    io::Loop& loop;
    Rng& rng;
    io::Directory& directory;  // the node's own, nobody else writes there
    Transport& transport;
    StateMachine& machine;
    log::Logger logger;
    // Both may be empty. Called on the loop.
    std::function<void(const Leadership&)> on_leadership;
    std::function<void(const Error&)> on_failure;
    // Tests put faults between node and log.
    std::function<std::unique_ptr<LogStore>(std::unique_ptr<LogStore>)> wrap_log;
    // Called once, when the leader's messages prove that this disk went back in time, or that the group lacks entries that
    // were applied here. This log can never follow that leader. Empty: such messages are only refused.
    std::function<void(const Error&)> on_diverged = {};
    // The agent's pace, which outlives the node. Null: the node keeps one of its own.
    pace::Pace* pace = nullptr;
  };

  Node(Parts parts, NodeSettings settings);
  ~Node();
  Node(const Node&) = delete;

  // Recovers: snapshot, log, engine; restores the machine. Errors: kCorrupt (nothing was altered; the
  // text says what to do), kUnsupported (written by a newer version), kIo.
  io::Task<Result<>> start();
  // Ends everything and returns when nothing runs any more. Needed once after start().
  io::Task<void> stop();

  // The index of the entry, when it is committed and was handed to the machine. Not empty. Errors:
  // kUnavailable: not proposed, as we do not lead (leadership().leader may know who does) or cannot now;
  // kUncertain: it stands in the log, and whether it commits is unknown; kExhausted: too much is waiting.
  // With OnFullDisk::kRefuse it is kExhausted as long as the log has no space to grow; a write that met
  // the full disk may still be committed later.
  // A sole voter keeps the last quarter of its log's room for its own starts, and for a write with kUseReserve: one that
  // leads to free space. All writes may use the reserve for five minutes after that, since its effects need some.
  enum class OnFullDisk : uint8_t { kWait, kRefuse, kUseReserve };
  io::Task<Result<Index>> propose(std::string data, io::Deadline deadline = {}, OnFullDisk full = OnFullDisk::kWait);
  // From now on every proposal is one with OnFullDisk::kRefuse, those that wait already, too: for the time before stop().
  void refuse_without_space();
  // The same for a change of the members; applied one at a time.
  io::Task<Result<Index>> change_members(ConfChange change, io::Deadline deadline = {});
  // Returns when the machine has applied everything that was committed when this was called: what is read
  // from it then is linearizable. Leaders only.
  io::Task<Result<Index>> barrier(io::Deadline deadline = {});
  Result<> transfer_leader(PeerId to);
  // Before stop(): a leader tells its peers that the coming election is planned.
  void announce_stop();
  // Bytes from the transport. Any content is allowed.
  void receive(PeerId from, std::string bytes);
  void peer_unreachable(PeerId peer);
  // The peer closed its connection. If it is the leader, an election begins without waiting for the timeout. Pre-votes make
  // a false alarm harmless: members that still hear the leader refuse them.
  void peer_disconnected(PeerId peer);
  // Takes a snapshot now (also done by itself, see NodeSettings) and compacts the log.
  io::Task<Result<>> take_snapshot();

  const Leadership& leadership() const { return leadership_; }
  Index applied() const { return applied_; }
  ConfState members() const;
  NodeMetrics metrics() const;
  bool failed() const { return failed_.has_value(); }
  // Why the log cannot grow now.
  const std::optional<Error>& starved() const { return starved_; }
  // A write to the log has not returned for some seconds. Writes still wait for it.
  bool stalled() const { return stalled_; }
  // start() has dropped a garbled end of the log, which may have held the last acknowledged batch.
  bool log_was_damaged() const { return log_was_damaged_; }
  // On a leader: how long the peer's answer to a heartbeat is overdue. nullopt: it has never answered.
  std::optional<Duration> overdue(PeerId peer) const;
  // On a follower: how long ago it heard of a committed entry that it has still not applied.
  Duration lag() const;
  // What this member has measured, or what a peer has reported.
  pace::Readings readings_of(PeerId member) const;

 private:
  struct Pending;
  struct Transfer;
  struct Incoming;
  enum class State : uint8_t { kNew, kRunning, kStopped };

  io::Task<void> run();
  io::Task<void> tick_loop();
  void tick_engine();
  void report_pace();
  void broadcast(const std::string& frame);
  io::Task<Result<>> handle(Ready ready);
  io::Task<Result<>> persist(Ready& ready, io::Meanwhile meanwhile);
  io::Task<Result<>> write_log(LogBatch batch);
  io::Task<Result<>> install(SnapshotPoint point);
  io::Task<Result<>> restore_newest(const SnapshotPoint& point);
  Result<> apply(std::vector<Entry> committed);
  void send(std::vector<OutgoingMessage> messages);
  void transmit(std::vector<OutgoingMessage> messages);
  io::Task<void> send_snapshot(OutgoingMessage message);
  Index spare_for_peers(Index compact_to, uint64_t log_bytes);
  io::Task<bool> send_chunks(PeerId to, Transfer& transfer, io::File& file, ChunkFrame head);
  io::Task<void> receive_chunks();
  io::Task<Result<>> take_chunk(PeerId from, const ChunkFrame& frame);
  void receive_message(std::string_view bytes);
  void note_message(const Message& message);
  void note_commit(Index index);
  bool contradicts_applied(const Message& message) const;
  void diverge(const Error& error);
  io::Task<void> succeed_leader(Duration delay);
  io::Task<Result<Index>> wait_for(Result<Index> index, io::Deadline deadline, OnFullDisk full);
  bool may_use_reserve() const;
  void starve(const Error& error);
  void refuse_starved();
  io::Task<Result<>> on_disk(io::Task<Result<>> operation);
  // While run() waits for a disk that is slow but not stalled, these keep the leader and its followers in touch.
  bool disk_is_slow() const;
  void repeat_heartbeats();
  void answer_heartbeat(const Message& heartbeat);
  bool snapshot_due() const;
  io::Task<Result<>> save_snapshot(SnapshotPoint point);
  io::Task<void> snapshot_in_background();
  io::Task<void> prepare_segment();
  Result<> check_running() const;
  void resolve_applied();
  void end_waiters(const std::string& why);
  void note_state();
  void fail(Error error);
  void kick() { work_.set(); }

  Parts parts_;
  NodeSettings settings_;
  pace::Pace own_pace_;
  pace::Pace& pace_;
  Timing timing_;
  Term planned_term_ = 0;
  State state_ = State::kNew;
  std::unique_ptr<Engine> engine_;
  std::unique_ptr<LogStore> log_;
  io::Scope scope_;
  io::Event work_;
  std::optional<Error> failed_;
  std::optional<Error> starved_;  // why the log cannot grow now
  std::optional<MonoTime> reserve_opened_;
  std::optional<MonoTime> on_disk_since_;
  bool stalled_ = false;
  std::map<PeerId, OutgoingMessage> last_heartbeats_;
  bool patient_ = true;           // OnFullDisk::kWait is heeded
  Leadership leadership_;
  std::optional<std::pair<Term, Role>> drawn_;  // for which the election timeout was drawn
  std::optional<HardState> unwritten_hard_;  // a commit index that needs no sync of its own
  Index applied_ = 0;
  Term applied_term_ = 0;
  struct CatchingUp {
    Index index = 0;         // of the snapshot that the peer is sent
    MonoTime until;          // when it should have installed it
    uint64_t log_bytes = 0;  // kept for it so far
  };
  std::map<PeerId, CatchingUp> catching_up_;
  std::map<PeerId, MonoTime> answered_;  // when each follower last did
  Index awaited_ = 0;                    // a commit index that the leader named, and since when it is waited for
  MonoTime awaited_since_;
  bool leader_gone_ = false;             // its connection closed, and it was not heard since
  bool diverged_ = false;
  bool log_was_damaged_ = false;
  std::optional<MonoTime> abstains_since_;  // after such damage it takes no part in elections, unless a leader is heard
  Index snapshot_index_ = 0;
  uint64_t bytes_since_snapshot_ = 0;
  uint64_t snapshot_size_ = 0;  // of the last one that this process has taken or restored
  MonoTime snapshot_at_;
  bool snapshotting_ = false;
  std::optional<MonoTime> snapshot_failed_;  // when the last one did
  bool restoring_ = false;
  bool preparing_ = false;
  bool unprepared_ = false;  // the last try failed
  bool mark_due_ = false;
  std::map<Index, Pending*> pending_;
  std::map<uint64_t, Pending*> reads_;
  uint64_t next_read_ = 1;
  std::map<PeerId, Transfer*> transfers_;
  uint64_t next_transfer_ = 1;
  std::unique_ptr<Incoming> incoming_;
  std::unique_ptr<StagedState> staged_;  // of the snapshot that is being installed
  CommitNotices notices_;
  io::Loop::TimerId notice_timer_ = 0;
  uint64_t refused_messages_ = 0;
  uint64_t snapshots_taken_ = 0;
  uint64_t snapshots_installed_ = 0;
};

}  // namespace steppe::raft
