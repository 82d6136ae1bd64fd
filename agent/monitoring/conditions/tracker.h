#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "agent/monitoring/conditions/findings.h"

namespace steppe::conditions {

// Follows conditions from one examination of their subject to the next. Pure.
//
//   state     event                        next      reason
//   none      found                        pending   its start is noted
//   pending   found after its hold         active    a short blip tells nobody
//   either    not found                    none
//   none      stored by an earlier leader  active    an election neither ends nor begins a condition
class Tracker {
 public:
  explicit Tracker(ConditionMap stored = {});

  void update(Findings findings, MonoTime now, WallTime wall);
  // The subjects whose findings have run out, each once.
  std::vector<Subject> take_due(MonoTime now);

  const ConditionMap& active() const { return active_; }
  const ConditionMap& pending() const { return pending_; }
  std::set<std::string> active_of(const Subject& subject) const;
  // Includes the pending ones. They are valid until the next update().
  std::vector<const schema::Condition*> all_of(const Subject& subject) const;
  // Rises when a condition begins or ends.
  uint64_t version() const { return version_; }
  // Returns the ids of the conditions that have begun or ended since the last call.
  std::set<std::string> take_changed() { return std::exchange(changed_, {}); }

 private:
  struct Watched {
    std::map<std::string, MonoTime> first_found;  // by id
    MonoTime due;
  };

  ConditionMap active_, pending_;
  std::map<Subject, Watched> subjects_;  // only those with findings or a due time
  std::set<std::pair<MonoTime, Subject>> due_;
  std::set<std::string> changed_;
  uint64_t version_ = 0;
};

}  // namespace steppe::conditions
