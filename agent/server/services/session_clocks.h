#pragma once

#include <map>
#include <string>

#include "agent/server/services/derived_catalog.h"
#include "agent/server/services/key_commits.h"

namespace steppe::server {

// The leader's duty to end sessions and lock delays when their time is over, and sessions whose checks fail.
//
// Only durations are stored. Their clocks are the leader's monotonic one, and a new leader starts them anew: a session
// or a lock delay may last longer than asked, but never shorter. As in Consul, a session lasts for twice its TTL.
class SessionClocks {
 public:
  SessionClocks(Core& core, DerivedCatalog& catalog, KeyCommits& commits)
      : core_(core), catalog_(catalog), commits_(commits) {}

  // Starts all clocks. Call it on becoming the leader, before any request is served.
  void start();
  io::Task<endpoint::Outcome<>> end_due(DutyPass& pass);
  // On the leader, after each entry.
  void applied(const state::Snapshot& after, const state::Outcome& outcome);

  // False when it is too late: the session's end may be on its way to the log.
  bool renew(const std::string& id);
  bool in_lock_delay(const std::string& key) const;
  size_t sessions() const { return sessions_.size(); }

 private:
  struct Timed {
    schema::KvSession session;
    MonoTime end;
  };

  MonoTime end_of(const schema::KvSession& session) const;
  void follow(const state::Snapshot& snapshot, std::string_view kind, const std::string& id);
  void find_unhealthy(const Changes& changes);
  io::Task<endpoint::Outcome<>> end_sessions(std::stop_token stop);
  io::Task<endpoint::Outcome<>> end_lock_delays(std::stop_token stop);

  Core& core_;
  DerivedCatalog& catalog_;
  KeyCommits& commits_;
  std::map<std::string, Timed> sessions_;
  std::map<std::string, MonoTime> lock_delays_;  // their ends, by key
};

}  // namespace steppe::server
