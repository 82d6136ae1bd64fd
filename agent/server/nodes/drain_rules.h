#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "agent/state/snapshot.h"
#include "init/base/clock.h"

// Which allocs a draining node gives up next. Pure.
namespace steppe::server {

// Until when each draining node may take, by a clock that nobody sets: force_deadline, which the API shows, is of the wall
// clock, and with that a machine's first answer of a time server would end everything on the node, or nothing ever. Counts
// from when this server saw the drain, or its last change, also while another one led; a server that was started since
// counts from its start. So a drain may take longer than it should, and never less.
class DrainClock {
 public:
  struct Drain {
    int64_t force_deadline = 0;   // tells one drain of a node from the next
    std::optional<MonoTime> due;  // absent: it has no deadline
  };

  // The node as it is now. True: it drains, or did until now.
  bool look(const state::Snapshot& snapshot, const NodeId& id, MonoTime now);
  void look_at_all(const state::Snapshot& snapshot, MonoTime now);
  const std::map<NodeId, Drain>& drains() const { return drains_; }

 private:
  std::map<NodeId, Drain> drains_;
};

struct DrainStep {
  std::vector<AllocId> migrate;        // to be marked now
  std::vector<AllocId> hand_over;      // their jobs need an evaluation, which places their replacements first
  std::vector<NodeId> done;            // nothing is left on them: their drain is over
  std::optional<MonoTime> deadline;    // look again then, if nothing happens before
};

// What the leader knows of nodes that are not down yet (suspects.h). What runs on one that nobody hears may be gone.
struct DrainDoubts {
  std::span<const NodeId> unheard;  // sorted
  bool of_all = false;              // a new leader does not know yet: no service alloc goes before its deadline
};

// One look at all draining nodes.
//   deadline passed, or force   everything on the node goes
//   service alloc               goes while its group keeps count - migrate.max_parallel healthy ones, over all nodes. An
//                               unhealthy one counts as decided, unless it came for one that was moved (decision 0045).
//                               One on a node that nobody hears does not count
//   staying or handing over     see agent/scheduler/leaving/leaving.h
//   batch and sysbatch alloc    stays to its end
//   system alloc                goes after all others of the node are over; stays with ignore_system_jobs
// A node is done when its allocs have stopped, and until the deadline not before their ephemeral disks were fetched.
DrainStep plan_drains(const state::Snapshot& snapshot, const DrainClock& clock, DrainDoubts doubts, MonoTime now);

struct DrainWait {
  state::AllocView alloc;  // of the snapshot
  std::string reason;      // for people
};
// What keeps the node's drain from its end; nothing when it does not drain.
std::vector<DrainWait> drain_waits(const state::Snapshot& snapshot, const NodeId& id, std::span<const NodeId> unheard);

}  // namespace steppe::server
