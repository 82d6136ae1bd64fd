#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "agent/state/store.h"
#include "init/io/wait.h"

namespace google::protobuf {
class Message;
}

namespace steppe::server {

// What the last entries of the log changed, for those who follow it. An entry is kept as the states around it and the rows
// that it touched: nothing is written out for events that nobody reads. Loop thread only.
class EventLog {
 public:
  // Keeps the last `kept` entries, and one at least.
  EventLog(io::Loop& loop, size_t kept) : kept_(std::max<size_t>(kept, 1)), grown_(loop) {}

  struct Entry {
    uint64_t index = 0;
    std::string_view type;  // "JobRegistered"; empty: each event has its own
    state::Snapshot before;  // without allocs
    state::Snapshot after;  // with the allocs of `changes` only
    std::vector<state::Change> changes;  // one for each row, in the order of the last touch
  };

  void applied(const state::Snapshot& before, const state::Snapshot& after, const state::Outcome& outcome);

  // The oldest entry of this index or a later one; null when there is none yet. `gap` says that some that were wanted are
  // no longer kept.
  std::shared_ptr<const Entry> next(uint64_t from_index, bool& gap) const;
  // The lowest index from which a reader misses nothing.
  uint64_t first_kept() const { return dropped_ + 1; }
  io::Event& grown() { return grown_; }

 private:
  const size_t kept_;
  std::deque<std::shared_ptr<const Entry>> entries_;
  uint64_t dropped_ = 0;  // index of the last entry that was let go
  io::Event grown_;
};

// One changed row as the API shows it.
struct StateEvent {
  std::string_view topic;  // "Job"
  std::string key;
  std::string space;  // "" for what is in no namespace
  std::vector<std::string> filter_keys;
  std::unique_ptr<google::protobuf::Message> payload;
  std::string_view payload_name;  // "Job"
  bool deleted = false;
  std::string type = {};  // "ACLTokenDeleted"; empty: the entry's
};

// The events of an entry. Of what garbage collection removes, only jobs make one. No event holds a
// token's secret, a variable's items or the id of a lock.
enum class AllocEvents : uint8_t { kIncluded, kLeftOut };  // one entry may have thousands
std::vector<StateEvent> events_of(const EventLog::Entry& entry, AllocEvents allocs = AllocEvents::kIncluded);

}  // namespace steppe::server
