#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/services/session_clocks.h"

namespace steppe::server {

// The methods behind Consul's /v1/session. A policy grants the sessions of a node as the variable path "session:NODE"
// of the default namespace.
class SessionEndpoint {
 public:
  static constexpr size_t kMostSessions = 10'000;

  SessionEndpoint(Core& core, DerivedCatalog& catalog, KeyCommits& commits, SessionClocks& clocks)
      : core_(core), catalog_(catalog), commits_(commits), clocks_(clocks) {}
  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  Done read(const schema::SessionReadRequest& request, const endpoint::Call& call, schema::SessionReadReply& reply);
  Done apply(const schema::SessionApplyRequest& request, const endpoint::Call& call, schema::SessionApplyReply& reply);
  Done create(schema::KvSession session, const endpoint::Call& call, schema::SessionApplyReply& reply);
  Done destroy(std::string id, const endpoint::Call& call, schema::SessionApplyReply& reply);
  endpoint::Outcome<> admit(schema::KvSession& session);

  Core& core_;
  DerivedCatalog& catalog_;
  KeyCommits& commits_;
  SessionClocks& clocks_;
};

}  // namespace steppe::server
