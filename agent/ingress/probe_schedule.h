#pragma once

#include <map>
#include <string>
#include <vector>

#include "agent/ingress/observed_routes.h"
#include "init/base/clock.h"

// Decides when each instance is tried, and what the attempts amount to (decision 0473). Pure.
//
//   the target                        is tried again
//   has answered                      after 20 s
//   has failed                        after 1 s, doubling to 20 s. The second failure in a row counts
//   is quiet, and has answered        when a visitor fails. While it is relayed, the direct way alone is tried, which
//                                     sends its node nothing until it works
//   is quiet, and has failed          as others, but doubling to an hour; or when a visitor is answered
namespace steppe::ingress {

class ProbeSchedule {
 public:
  // Sets the targets, by target_key().
  void follow(const std::map<std::string, ProbeTarget>& targets, MonoTime now);
  // The ingress has moved, so every direct way may have changed.
  void try_again(MonoTime now);

  // Each target that it returns needs a call of note().
  std::vector<schema::IngressTarget> take_due(MonoTime now, size_t most);
  // A null `attempt` says that the ingress's node has not answered.
  void note(const schema::IngressTarget& asked, const schema::IngressAttempt* attempt, MonoTime now);
  void note_visit(const std::string& key, bool was_answered, MonoTime now);

  bool has_quiet_targets() const;
  const Observations& observations() const { return observations_; }
  uint64_t version() const { return version_; }  // rises when an observation changes

 private:
  struct Entry {
    ProbeTarget target;
    MonoTime due, direct_due;  // of a whole attempt, and of one that leaves out the relay
    MonoTime tried_at = {};
    int failures = 0, direct_failures = 0;  // in a row
    bool is_asked = false;
  };

  void plan(Entry& entry, Observation::Result result, MonoTime now);
  void observe(const std::string& key, Observation observation);

  std::map<std::string, Entry> entries_;
  Observations observations_;
  uint64_t version_ = 0;
};

}  // namespace steppe::ingress
