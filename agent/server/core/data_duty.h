#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "agent/schema/log.pb.h"
#include "agent/server/core/due_keys.h"
#include "agent/server/core/leader_duty.h"
#include "init/io/wait.h"

// The leader's duty "data" runs every operation on volumes: copies, moves, failovers and restores (decision 0550).
//
// An operation's progress is in its row, so any leader goes on with it. For each row that changes or is due, the duty
// asks the planner of that table for the next operation:
//
//   the row has      event                                         what follows
//   no operation     the planner names one, and its set is free    it runs
//   no operation     its set has another, or too many run          the planner is asked again when one has ended
//   an operation     goes_on() turns false                         it is cancelled
//   an operation     it returns                                    the planner is asked again
//   an operation     it fails                                      the same, but that kind waits for its next try
//
// A data set has one operation at a time. Its table of states (agent/volumes/sets/data_states.h) says which may begin,
// and an operation that must give way learns so from that state.
namespace steppe::server {

struct Core;

struct DataOperation {
  enum class Kind : uint8_t { kNote, kCopy, kDiscard, kHandOver, kFailover, kMove, kRestore };
  using Done = io::Task<endpoint::Outcome<>>;

  Kind kind = Kind::kNote;
  // The key of its data set. A move has none, and neither has a restore beside the live data: both may take hours, and
  // the set's copy must stay fresh meanwhile.
  std::string set;
  std::function<Done(std::stop_token)> run;
  std::function<bool(const state::Snapshot&)> goes_on = {};  // empty: always
};

struct DataPlan {
  std::optional<DataOperation> operation = {};
  std::optional<MonoTime> look_at = {};  // absent: when the row changes
  bool awaits_another = false;  // The planner is also asked when any operation has ended.
};

// Chooses the operations for the rows of one table.
class DataPlanner {
 public:
  virtual ~DataPlanner() = default;
  // No operation runs at that time.
  virtual void begin_term() {}
  // The row may be gone. It has no running operation, and the duty need not start the one that is returned.
  virtual DataPlan plan(const state::Snapshot& snapshot, const std::string& key) = 0;
};

// Loop thread.
class DataDuty {
 public:
  using Writes = std::vector<schema::ItemWrite>;
  using MakeWrites = std::function<endpoint::Outcome<Writes>(const state::Snapshot&)>;

  DataDuty(Core& core, io::Loop& loop) : core_(core), beginnings_(loop, 1) {}

  // Before the first term. The tables share their keys, and duty_list.cc watches them. The planner outlives all terms.
  void add(DataPlanner& planner, std::vector<TableName> tables);
  io::Task<endpoint::Outcome<>> pass(DutyPass& pass);

  // Stores the writes in one entry, and makes them again if one of their rows has changed in between.
  DataOperation::Done change(MakeWrites make);
  // Does the same for writes that begin an operation, or that are the owner's choice. These are made and stored one
  // after another, so that none rests on a state that another has just ended.
  DataOperation::Done begin(MakeWrites make, io::Deadline deadline = {});

 private:
  struct Source {
    DataPlanner* planner;
    std::vector<TableName> tables;
  };
  struct Running {
    DataOperation operation;
    std::stop_source cancel = {};
  };
  struct Failed {
    DataOperation::Kind kind;
    Duration wait;
    MonoTime retry_at;
  };

  void look_at(DutyPass& pass, const std::string& row);
  void start_or_wait(DutyPass& pass, const std::string& row, DataOperation operation);
  io::Task<void> run(std::string row, std::stop_token term);
  void note_failure(const std::string& row, DataOperation::Kind kind);

  Core& core_;
  std::vector<Source> sources_;
  // These name a row by one byte for the position of its source, and then its key.
  std::map<std::string, Running> running_;
  std::map<std::string, Failed> failed_;
  std::set<std::string> waiting_;  // for the end of any operation
  DueKeys looks_;
  io::Permits beginnings_;
};

}  // namespace steppe::server
