#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"

namespace steppe::server {

// Returns when this server leads, that is when all that was ever committed is applied here. 500 "No cluster leader" when
// that does not come about soon.
io::Task<endpoint::Outcome<>> wait_to_lead(Core& core, io::Deadline deadline);

// Whether the answer comes from the state; the other ones say themselves that nothing is certain.
bool looked(const endpoint::Outcome<>& answer);

// Runs the method of an endpoint once this server leads. A server that starts holds a part of the state, or nothing: a job
// that exists would be unknown, and stopping it would be done already. A leader that is cut off does not know it at once,
// while the next one writes already: an answer that no commit confirms counts only if this server still led afterwards. A
// read that allows stale answers takes what there is; one for which this server has caught up, too.
template <class Endpoint, class Request, class Reply>
io::Task<endpoint::Outcome<>> led(Core& core, Endpoint& endpoint, io::Task<endpoint::Outcome<>> (Endpoint::*method)(const Request&, const endpoint::Call&, Reply&),
                                  const Request& request, const endpoint::Call& call, Reply& reply) {
  bool stale = false;
  if constexpr (requires { request.query(); }) stale = request.query().allow_stale();
  if (!stale && !core.leader && !call.fresh()) STEPPE_CO_TRY_VOID(co_await wait_to_lead(core, call.deadline()));
  const uint64_t applied = core.commands.applied_index();
  endpoint::Outcome<> done = co_await (endpoint.*method)(request, call, reply);
  bool committed = false;
  if constexpr (requires { reply.meta().index(); })
    committed = call.row().kind == endpoint::Kind::kWrite && reply.meta().index() > applied;
  if (stale || call.fresh() || committed || !core.still_leads || !looked(done)) co_return done;
  STEPPE_CO_TRY_VOID(co_await core.still_leads(call.deadline()));
  co_return done;
}

// As led(), but runs the method again if its commit was refused because a row had changed since it was read, as when a
// duty of the leader has written it meanwhile. Not for a method whose caller gives the expected index.
template <class Endpoint, class Member, class Request, class Reply>
io::Task<endpoint::Outcome<>> led_with_retries(Core& core, Endpoint& owner, Member method, const Request& request,
                                               const endpoint::Call& call, Reply& reply) {
  constexpr int kMaxAttempts = 8;
  for (int attempt = 1;; ++attempt) {
    endpoint::Outcome<> done = co_await led(core, owner, method, request, call, reply);
    const bool has_conflict = !done.ok() && done.error().http_status() == 500 && done.error().code() == Code::kExists;
    if (!has_conflict || attempt == kMaxAttempts) co_return done;
    reply.Clear();
  }
}

// Registers methods of an endpoint that run by led(). The endpoint outlives the dispatcher's calls.
template <class Endpoint>
struct LedMethods {
  template <endpoint::Method M, class Member>
  void add(Member member) const {
    auto handler = [&core = core, &owner = owner, member](const auto& request, const auto& call, auto& reply) {
      return led(core, owner, member, request, call, reply);
    };
    dispatcher.add<M>(core.loop, std::move(handler));
  }

  template <endpoint::Method M, class Member>
  void add_with_retries(Member member) const {
    auto handler = [&core = core, &owner = owner, member](const auto& request, const auto& call, auto& reply) {
      return led_with_retries(core, owner, member, request, call, reply);
    };
    dispatcher.add<M>(core.loop, std::move(handler));
  }

  endpoint::Dispatcher& dispatcher;
  Core& core;
  Endpoint& owner;
};

}  // namespace steppe::server
