#pragma once

#include "agent/ingress/observed_routes.h"
#include "agent/server/ingress/name_prober.h"

namespace steppe::ingress {

// Has the ingress's node connect to the instances from Caddy's network, and follows the state of the ingress itself.
// Loop thread only.
class ReachProber {
 public:
  ReachProber(server::Core& core, endpoint::Caller& nodes) : core_(core), nodes_(nodes) {}

  // Sets the addresses to try.
  void follow(const std::set<std::string>& addresses);
  void forget();
  // Updates facts(), and tries some of the addresses that are due, unless that is under way.
  void look(const state::Snapshot& snapshot, io::Scope& tasks);

  const IngressFacts& facts() const { return facts_; }
  const Connections& connections() const { return connections_; }
  // Rises when one of those two changes.
  uint64_t version() const { return version_; }

 private:
  struct Schedule {
    MonoTime due;
    int failures = 0;  // in a row
  };

  io::Task<void> ask_node(schema::IngressReachRequest request, std::stop_token stop);
  void note(const std::string& address, const std::optional<std::string>& failure);

  server::Core& core_;
  endpoint::Caller& nodes_;
  IngressFacts facts_;
  Connections connections_;
  std::map<std::string, Schedule> schedules_;
  std::string alloc_id_;
  uint64_t version_ = 0, facts_index_ = 0;
  bool is_asking_ = false;
};

}  // namespace steppe::ingress
