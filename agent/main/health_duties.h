#pragma once

#include "agent/monitoring/conditions/condition_endpoint.h"
#include "agent/monitoring/notifications/notifier.h"
#include "agent/server/ingress/route_keeper.h"
#include "agent/server/membership/replica.h"
#include "agent/server/restarts/restarter.h"
#include "agent/server/rights/denial_reporter.h"

namespace steppe::agent {

// A server's conditions, notifications and rolling restarts, put together. All that is handed in outlives it.
class HealthDuties {
 public:
  HealthDuties(server::Replica& server, endpoint::Caller& nodes, io::Network& network)
      : server_(server),
        core_(server.core()),
        monitor_(core_, [&server] { return server.member_health(); }),
        notifier_(core_, monitor_,
                  std::bind_front(notifications::send_post, std::ref(core_.loop), std::ref(network),
                                  std::ref(core_.rng), core_.find_service)),
        restarter_(core_, nodes),
        denials_(core_, nodes),
        ingress_(core_, nodes, network) {}

  void add_methods(endpoint::Dispatcher& dispatcher) {
    endpoint_.add_methods(dispatcher);
    notifier_.add_methods(dispatcher);
    restarter_.add_methods(dispatcher);
    denials_.add_methods(dispatcher);
    ingress_.add_methods(dispatcher);
  }

  void start() {
    scope_.spawn(monitor_.run(scope_.token()));
    scope_.spawn(watch_elections());
    scope_.spawn(notifier_.run(scope_.token()));
    scope_.spawn(restarter_.run(scope_.token()));
    scope_.spawn(denials_.run(scope_.token()));
    scope_.spawn(ingress_.run(scope_.token()));
  }

  void request_stop() { scope_.request_stop(); }
  io::Task<void> join() { return scope_.join(); }
  const conditions::Monitor& monitor() const { return monitor_; }

 private:
  io::Task<void> watch_elections() {
    const io::Deadline until_stop{.stop = scope_.token()};
    while (true) {
      if (server_.leader() != nullptr) monitor_.note_leader(server_.metrics().engine.term);
      const Result<> changed = co_await server_.changed().wait(until_stop);
      if (!changed.ok()) co_return;
    }
  }

  server::Replica& server_;
  server::Core& core_;
  conditions::Monitor monitor_;
  conditions::ConditionEndpoint endpoint_{core_, monitor_};
  notifications::Notifier notifier_;
  restarts::Restarter restarter_;
  rights::DenialReporter denials_;
  ingress::RouteKeeper ingress_;
  io::Scope scope_{core_.loop};
};

}  // namespace steppe::agent
