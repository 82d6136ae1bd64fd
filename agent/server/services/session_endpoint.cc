#include "agent/server/services/session_endpoint.h"

#include <format>

#include "agent/endpoint/denial.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/server/services/session_rules.h"
#include "agent/services/catalog/node_checks.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

using endpoint::Method;
using endpoint::Outcome;
using endpoint::VariableAccess;

bool allows_session(const endpoint::Call& call, VariableAccess access, const schema::KvSession& session) {
  if (call.identity().allows_variable(access, "default", "session:" + session.node())) return true;

  // A job may run on any node next.
  call.identity().note_denied({endpoint::Right::Kind::kPrefix, "default", "session:", access});
  return false;
}

}  // namespace

io::Task<Outcome<>> SessionEndpoint::read(const schema::SessionReadRequest& request, const endpoint::Call& call,
                                          schema::SessionReadReply& reply) {
  if (!request.id().empty()) STEPPE_CO_TRY_VOID(parse_id("session", request.id()));

  auto look = [&](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> Outcome<uint64_t> {
    keys = {state::WatchKey::item(tables::kSessions, request.id())};
    reply.clear_sessions();
    size_t bytes = 0;
    state::each_item_below(snapshot, tables::kSessions, request.id(), [&](const state::ItemView& item) {
      const auto session = live_session(snapshot, item.id());
      if (!session || !allows_session(call, VariableAccess::kRead, *session)) return true;
      if (!request.node().empty() && !equals_ignoring_case(request.node(), session->node())) return true;

      *reply.add_sessions() = *session;
      bytes += item.value().size();
      return bytes <= kLargestKvReply;
    });
    if (bytes > kLargestKvReply) return endpoint::too_large("the sessions take more than 7 MiB: ask for one node's");
    return snapshot.item_index(tables::kSessions);
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

// Consul refuses with 500, and clients tell the reasons apart by their text.
Outcome<> SessionEndpoint::admit(schema::KvSession& session) {
  if (const Result<> valid = validate_session(session); !valid.ok())
    return endpoint::rpc_error(valid.error().message());
  if (clocks_.sessions() >= kMostSessions)
    return endpoint::too_many("the cluster has 10000 sessions already: destroy some, and give new ones a TTL");

  // Two nodes may have one name. The id says which of them has asked.
  const state::Snapshot snapshot = core_.store.snapshot();
  const catalog::Catalog& catalog = catalog_.at(snapshot);
  const schema::ServiceSet* node = catalog.find(catalog::node_set_id(session.node_id()));
  if (node == nullptr || node->node_name() != session.node()) node = catalog.node_named(session.node());
  session.set_node_id(node == nullptr ? "" : node->node_id());

  const Result<> health = check_session_health(session, snapshot, catalog);
  if (!health.ok()) return endpoint::rpc_error(health.error().message());
  return {};
}

io::Task<Outcome<>> SessionEndpoint::create(schema::KvSession session, const endpoint::Call& call,
                                            schema::SessionApplyReply& reply) {
  if (!allows_session(call, VariableAccess::kWrite, session))
    co_return endpoint::denied(call.identity(),
                               endpoint::lack_of_variable(VariableAccess::kWrite, "default", "session:*"));

  session.set_id(Uuid::random(core_.rng).text());
  const auto add = [&](KeyDraft& draft) -> Outcome<> {
    STEPPE_TRY_VOID(admit(session));
    draft.put_row(tables::kSessions, session.id(), session);
    return {};
  };
  STEPPE_CO_TRY(const uint64_t index, co_await commits_.commit(add, call.deadline()));

  reply.mutable_meta()->set_index(index);
  *reply.mutable_session() = std::move(session);
  co_return Outcome<>();
}

io::Task<Outcome<>> SessionEndpoint::destroy(std::string id, const endpoint::Call& call,
                                             schema::SessionApplyReply& reply) {
  const auto end = [&](KeyDraft& draft) -> Outcome<> {
    STEPPE_TRY_VOID(end_session(id, draft));
    return {};
  };
  while (stored_session(core_.store.snapshot(), id)) {
    STEPPE_CO_TRY(const uint64_t index, co_await commits_.commit(end, call.deadline()));
    reply.mutable_meta()->set_index(index);
  }
  co_return Outcome<>();
}

io::Task<Outcome<>> SessionEndpoint::apply(const schema::SessionApplyRequest& request, const endpoint::Call& call,
                                           schema::SessionApplyReply& reply) {
  if (request.verb() == schema::SessionApplyRequest::CREATE) co_return co_await create(request.session(), call, reply);

  const std::string& id = request.session().id();
  STEPPE_CO_TRY_VOID(parse_id("session", id));
  const std::optional<schema::KvSession> session = stored_session(core_.store.snapshot(), id);
  if (session && !allows_session(call, VariableAccess::kWrite, *session))
    co_return endpoint::denied(call.identity(),
                               endpoint::lack_of_variable(VariableAccess::kWrite, "default", "session:*"));
  if (request.verb() == schema::SessionApplyRequest::DESTROY) co_return co_await destroy(id, call, reply);

  // A renewal writes nothing. led() confirms afterwards that no other server leads, whose clock might be older.
  if (!session || !clocks_.renew(id)) co_return endpoint::not_found(std::format("Session id '{}'", id));
  *reply.mutable_session() = *session;
  co_return Outcome<>();
}

void SessionEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  const LedMethods methods{dispatcher, core_, *this};
  methods.add<Method::kSessionRead>(&SessionEndpoint::read);
  methods.add<Method::kSessionApply>(&SessionEndpoint::apply);
}

}  // namespace steppe::server
