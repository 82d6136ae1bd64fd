#pragma once

#include "agent/ingress/observed_routes.h"
#include "agent/ingress/probe_schedule.h"
#include "agent/server/ingress/name_prober.h"

namespace steppe::ingress {

// Has the ingress's node try the instances as Caddy would, and follows the state of the ingress itself. Loop thread only.
class ReachProber {
 public:
  ReachProber(server::Core& core, endpoint::Caller& nodes) : core_(core), nodes_(nodes) {}

  void follow(const std::map<std::string, ProbeTarget>& targets) { schedule_.follow(targets, core_.loop.now()); }
  void forget();
  // Updates facts(), and tries some of the targets that are due.
  void look(const state::Snapshot& snapshot, io::Scope& tasks);

  const IngressFacts& facts() const { return facts_; }
  const Observations& observations() const { return schedule_.observations(); }
  // Rises when one of those two changes.
  uint64_t version() const { return facts_version_ + schedule_.version(); }

 private:
  io::Task<void> ask_node(schema::IngressReachRequest request, std::stop_token stop);

  server::Core& core_;
  endpoint::Caller& nodes_;
  IngressFacts facts_;
  ProbeSchedule schedule_;
  std::string alloc_id_;
  uint64_t facts_version_ = 0, facts_index_ = 0;
  int calls_ = 0;  // under way
  MonoTime asked_at_;
};

}  // namespace steppe::ingress
