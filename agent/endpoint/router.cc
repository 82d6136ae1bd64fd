#include "agent/endpoint/router.h"

#include <google/protobuf/message.h>

#include <algorithm>
#include <format>

#include "agent/endpoint/distant_stream.h"
#include "agent/endpoint/identity.h"
#include "agent/schema/rpc.pb.h"
#include "init/base/assert.h"

namespace steppe::endpoint {
namespace {

// Asker, its server, a server of the region, the leader or the server that holds the node's connection, the node.
constexpr uint32_t kMostHops = 4;
constexpr Duration kCatchUp = std::chrono::seconds(2);
constexpr Duration kHoldForLeader = std::chrono::seconds(5);

Failure too_far(const Row& row) {
  return {500, Code::kNotHere,
          std::format("{} was passed on by {} agents and reached none that answers it", row.name, kMostHops)};
}

io::Task<Outcome<std::unique_ptr<Message>>> refuse_call(Failure why) { co_return std::move(why); }

Failure no_path_to_node() { return {404, Code::kNotHere, "No path to node"}; }

// The request's own options, of type QueryOptions or WriteRequest.
template <class Options>
const Options* options_of(const Message& request) {
  const auto* type = request.GetDescriptor();
  for (int i = 0; i < type->field_count(); ++i) {
    if (type->field(i)->message_type() == Options::descriptor())
      return &static_cast<const Options&>(request.GetReflection()->GetMessage(request, type->field(i)));
  }
  return nullptr;
}

std::string_view asked_region(const Message& request) {
  if (const auto* query = options_of<schema::QueryOptions>(request)) return query->region();
  if (const auto* write = options_of<schema::WriteRequest>(request)) return write->region();
  return {};
}

std::string_view region_of_job(Method method, const Message& request) {
  if (method == Method::kJobRegister) return static_cast<const schema::JobRegisterRequest&>(request).job().region();
  if (method == Method::kJobPlan) return static_cast<const schema::JobPlanRequest&>(request).job().region();
  return {};
}

// Requires a request with a `write`.
std::unique_ptr<Message> addressed_to(const std::string& region, const Message& request) {
  std::unique_ptr<Message> copy(request.New());
  copy->CopyFrom(request);
  const auto* field = copy->GetDescriptor()->FindFieldByName("write");
  static_cast<schema::WriteRequest*>(copy->GetReflection()->MutableMessage(copy.get(), field))->set_region(region);
  return copy;
}

}  // namespace

bool stays_here(const Row& row, const Message& request) {
  return row.place == Place::kHere || (is_machine_verb(row) && text_field(request, "node_id").empty());
}

std::string text_field(const Message& request, std::string_view name) {
  const auto* field = request.GetDescriptor()->FindFieldByName(std::string(name));
  if (field == nullptr || field->is_repeated()) return {};
  if (field->cpp_type() != google::protobuf::FieldDescriptor::CPPTYPE_STRING) return {};
  return request.GetReflection()->GetString(request, field);
}

bool takes_stale(const Message& request) {
  const auto* query = options_of<schema::QueryOptions>(request);
  return query != nullptr && query->allow_stale();
}

// "global" is what programs fill in where nobody named a region: it means another one only where there is one of that name,
// and never in a job. A job for a region that nobody knows is refused here, with that region's name.
std::string Router::other_region(Method method, const Message& request) const {
  constexpr std::string_view kDefault = "global";
  const std::string_view asked = asked_region(request);
  const std::string_view name = asked.empty() ? region_of_job(method, request) : asked;
  if (name.empty() || (asked.empty() && name == kDefault)) return {};
  const Reach::Region where = reach_.region(name);
  const bool insists = !asked.empty() && name != kDefault;
  return std::string(where == Reach::Region::kKnown || (where == Reach::Region::kUnknown && insists) ? name : "");
}

template <class Ask>
auto Router::ask_region(std::string region, Ask ask, io::Deadline deadline) -> std::invoke_result_t<Ask&, Caller&> {
  if (!reach_.serves()) co_return co_await ask_leader(ask, std::move(deadline));
  STEPPE_CO_TRY(const std::shared_ptr<Caller> there, co_await reach_.way_to_region(region, deadline));
  auto reply = co_await ask(*there);
  if (reply.ok() || reply.error().code() != Code::kNotHere) co_return reply;
  // The connection may have died since the last call.
  STEPPE_CO_TRY(const std::shared_ptr<Caller> next, co_await reach_.way_to_region(region, deadline));
  if (next == there) co_return reply;
  co_return co_await ask(*next);
}

io::Task<Outcome<std::unique_ptr<Message>>> Router::call(Method method, const Message& request, CallContext context) {
  if (stays_here(row(method), request) || row(method).place == Place::kPeer)
    return here_.call(method, request, std::move(context));
  if (context.home == &loop_) return route(method, request, std::move(context));
  return call_on(loop_, *this, method, request, std::move(context));
}

// No coroutine: a long poll holds only the frame of the way that it takes.
Router::Reply Router::route(Method method, const Message& request, CallContext context) {
  const Row& at = row(method);
  if (context.hops > kMostHops) return refuse_call(too_far(at));
  if (std::string region = other_region(method, request); !region.empty())
    return call_region(std::move(region), method, request, std::move(context));
  if (std::string region = reach_.authority_for(method, request); !region.empty())
    return call_authority(std::move(region), method, request, std::move(context));
  const bool is_meta = method == Method::kNodeMetaApply || method == Method::kNodeMetaRead;
  if (is_meta && context.hops == 0 && !text_field(request, "node_id").empty())
    return call_node_or_queue(method, request, std::move(context));
  if (at.place == Place::kNode) return call_node(method, request, std::move(context));

  const bool any_server = at.place == Place::kServer || takes_stale(request);
  if (reach_.serves() && any_server) return here_.call(method, request, std::move(context));
  return call_leader(method, request, std::move(context));
}

Router::Reply Router::call_region(std::string region, Method method, const Message& request, CallContext context) {
  auto ask = [&](Caller& there) { return there.call(method, request, context); };
  co_return co_await ask_region(std::move(region), ask, context.deadline);
}

Router::Reply Router::call_authority(std::string region, Method method, const Message& request, CallContext context) {
  const std::unique_ptr<Message> addressed = addressed_to(region, request);
  co_return co_await call_region(std::move(region), method, *addressed, std::move(context));
}

Router::Reply Router::call_leader(Method method, const Message& request, CallContext context) {
  const Row& at = row(method);
  if (reach_.serves() && at.place == Place::kFresh && !reach_.leads()) {
    io::Deadline soon = context.deadline;
    soon.at = std::min(soon.at, loop_.now() + kCatchUp);
    context.fresh = (co_await reach_.catch_up(soon)).ok();
    if (context.fresh) co_return co_await here_.call(method, request, std::move(context));
  }

  auto ask = [&](Caller& leader) { return leader.call(method, request, context); };
  auto reply = co_await (reach_.leads() ? ask(here_) : ask_leader(ask, context.deadline));
  // A blocking read also ends this way when the leader merely changes.
  if (!reply.ok() && at.kind == Kind::kWrite && reply.error().message() == no_cluster_leader().message())
    reach_.found_no_leader();
  co_return reply;
}

// The servers keep changes of meta for a node that does not answer (agent/server/nodes/meta_queue.h).
Router::Reply Router::call_node_or_queue(Method method, const Message& request, CallContext context) {
  constexpr Duration kNodeAnswersWithin = std::chrono::seconds(10);
  CallContext direct = context;
  direct.deadline.at = std::min(direct.deadline.at, loop_.now() + kNodeAnswersWithin);
  auto reply = co_await call_node(method, request, std::move(direct));

  static constexpr Code kAbsent[] = {Code::kNotHere, Code::kTimeout, Code::kUnavailable, Code::kUncertain};
  if (reply.ok() || !std::ranges::contains(kAbsent, reply.error().code())) co_return reply;

  const Method instead = method == Method::kNodeMetaApply ? Method::kNodeMetaQueue : Method::kNodeMetaQueued;
  auto queued = co_await call_leader(instead, request, std::move(context));
  if (!queued.ok() && queued.error().code() == Code::kNotFound) co_return reply;
  co_return queued;
}

Router::Reply Router::call_node(Method method, const Message& request, CallContext context) {
  STEPPE_CO_TRY(const Way way, co_await way_to_node(row(method), request, context));
  if (way.here != nullptr) co_return co_await way.here->call(method, request, std::move(context));
  for (const auto& caller : way.callers) {
    auto reply = co_await caller->call(method, request, context);
    if (reply.ok() || reply.error().code() != Code::kNotHere) co_return reply;
  }
  co_return no_path_to_node();
}

template <class Ask>
auto Router::ask_leader(Ask ask, io::Deadline deadline) -> std::invoke_result_t<Ask&, Caller&> {
  io::Deadline patience = std::move(deadline);
  patience.at = std::min(patience.at, loop_.now() + reach_.paced(kHoldForLeader));
  while (true) {
    if (reach_.leads()) co_return co_await ask(here_);
    if (const std::shared_ptr<Caller> leader = reach_.leader(); leader != nullptr) {
      auto reply = co_await ask(*leader);
      const bool elsewhere = !reply.ok() && reply.error().code() == Code::kNotHere;
      if (!elsewhere || loop_.now() >= patience.at) co_return reply;
    }
    // A leader that has just gone is still named for a moment: look again soon.
    io::Deadline look = patience;
    look.at = std::min(look.at, loop_.now() + std::chrono::milliseconds(100));
    Result<> changed = co_await reach_.changed(look);
    if (!changed.ok() && changed.error().code() == Code::kCancelled) co_return changed.error();
    if (loop_.now() >= patience.at) co_return no_cluster_leader();
  }
}

io::Task<Outcome<Router::Way>> Router::way_to_node(const Row& at, const Message& request, CallContext& context) {
  Way way;
  std::string node = text_field(request, "node_id");
  if (node.empty() && reach_.serves()) {
    node = reach_.node_of_alloc(text_field(request, "alloc_id")).value_or("");
  }
  // Nobody else is meant, or the answer that there is no such alloc is as good here as anywhere.
  const bool own = node.empty() ? reach_.serves() || text_field(request, "alloc_id").empty() : reach_.is_own_node(node);
  if (own) {
    const std::string alloc = text_field(request, "alloc_id");
    if (node.empty() && !alloc.empty() && !here_.has(at.method)) {
      STEPPE_CO_TRY_VOID(co_await here_.judge(at.method, request, context, ""));
      co_return Failure(404, Code::kNotFound, std::format("Unknown allocation \"{}\"", alloc));
    }
    way.here = &here_;
    co_return way;
  }
  if (!reach_.serves()) {
    // A node's own files are read without the servers, too.
    if (std::shared_ptr<Caller> server = reach_.leader(); server != nullptr && context.hops == 0)
      way.callers.push_back(std::move(server));
    else if (!is_machine_verb(at)) way.here = &here_;
    co_return way;
  }
  // The node judges it, too, unless its own configuration has no ACLs.
  std::string space = reach_.space_of_alloc(text_field(request, "alloc_id"));
  STEPPE_CO_TRY_VOID(co_await here_.judge(at.method, request, context, std::move(space)));
  // Another server that asks has looked at all of them.
  const bool from_server = context.hops > 0 && context.peer.role == CertificateRole::kServer;
  if (std::shared_ptr<Caller> direct = reach_.node(node); direct != nullptr) {
    way.callers.push_back(std::move(direct));
    if (!context.token.empty() && !is_jwt(context.token.reveal())) {
      context.token_digest = token_digest(context.token.reveal());
      context.token = Secret();
    }
    // A load balancer may have led the node's relay to another server than its first connection.
    if (at.method == Method::kAllocationsRelay && !from_server)
      std::ranges::move(reach_.other_servers(), std::back_inserter(way.callers));
  } else if (!from_server) {
    way.callers = reach_.other_servers();
  }
  co_return way;
}

io::Task<Outcome<std::unique_ptr<Stream>>> Router::open(Method method, const Message& request, CallContext context) {
  const Row& at = row(method);
  const bool any_server = at.place == Place::kServer || (at.place != Place::kNode && takes_stale(request));
  if (at.place == Place::kHere || at.place == Place::kPeer)
    co_return co_await here_.open(method, request, std::move(context));
  if (context.home != &loop_) co_return co_await open_on(loop_, *this, method, request, std::move(context));
  if (context.hops > kMostHops) co_return too_far(at);
  if (std::string region = other_region(method, request); !region.empty()) {
    auto ask = [&](Caller& there) { return there.open(method, request, context); };
    co_return co_await ask_region(std::move(region), ask, context.deadline);
  }
  if (any_server && reach_.serves()) co_return co_await here_.open(method, request, std::move(context));
  if (at.place != Place::kNode) {
    const io::Deadline deadline = context.deadline;
    auto ask = [&](Caller& leader) { return leader.open(method, request, context); };
    co_return co_await ask_leader(ask, deadline);
  }
  STEPPE_CO_TRY(const Way way, co_await way_to_node(at, request, context));
  if (way.here != nullptr) co_return co_await way.here->open(method, request, std::move(context));
  for (const auto& caller : way.callers) {
    auto stream = co_await caller->open(method, request, context);
    if (stream.ok() || stream.error().code() != Code::kNotHere) co_return stream;
  }
  co_return no_path_to_node();
}

}  // namespace steppe::endpoint
