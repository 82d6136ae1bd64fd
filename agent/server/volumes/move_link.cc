#include "agent/server/volumes/move_link.h"

#include "agent/endpoint/router.h"
#include "agent/volumes/rows.h"

namespace steppe::server {

using endpoint::Outcome;

namespace {

// One node that hangs must not keep the other from thawing its copy.
constexpr Duration kInspectionLimit = std::chrono::seconds(10);

io::Task<void> keep_outcome(io::Task<Outcome<>> task, Outcome<>& outcome) { outcome = co_await std::move(task); }

}  // namespace

bool is_passing(const Error& error) {
  const Code code = error.code();
  return code == Code::kUnavailable || code == Code::kUncertain || code == Code::kTimeout || code == Code::kCancelled ||
         code == Code::kNotHere;
}

MoveLink::Done MoveLink::call(endpoint::Method method, const endpoint::Message& request, endpoint::Message& reply,
                              Duration limit) const {
  if (stop.stop_requested()) co_return Error(Code::kCancelled, "the move has changed");
  Outcome<> done = co_await context.call_node(method, request, reply, stop, limit);
  if (done.ok()) co_return done;
  co_return done.error().wrap("node " +
                              node_for_people(context.core.store.snapshot(), endpoint::text_field(request, "node_id")));
}

MoveLink::Done MoveLink::order(End end, const char* verb, schema::MoveAnswer& answer, schema::MoveOrder details) const {
  details.set_verb(verb);
  *details.mutable_move() = move;
  if (deliver) co_return co_await deliver(node_id(end), std::move(details), answer);

  const bool brief = details.verb() == volumes::order::kInspect || details.verb() == volumes::order::kList;

  schema::VolumeImportRequest request;
  request.set_node_id(node_id(end));
  *request.mutable_order() = std::move(details);
  schema::VolumeImportReply reply;
  STEPPE_CO_TRY_VOID(co_await call(endpoint::Method::kClientHostVolumeImport, request, reply,
                                   brief ? kInspectionLimit : kNodeCallLimit));

  answer = std::move(*reply.mutable_answer());
  co_return Outcome<>();
}

MoveLink::Done MoveLink::inspect(End end, schema::MoveAnswer& answer) const {
  using enum volumes::CopyState;
  volumes::CopyState state = kSilent;
  {
    const state::Snapshot snapshot = context.core.store.snapshot();
    const auto node = volumes::find_node(snapshot, node_id(end));
    if (!node) state = kPurged;
    else if (node->status() == state::NodeStatus::kDown || node->status() == state::NodeStatus::kDisconnected)
      state = kDown;
  }

  answer.set_state(volumes::name_of(state));
  if (state != kSilent) co_return Outcome<>();
  co_return co_await order(end, volumes::order::kInspect, answer);
}

MoveLink::Done MoveLink::side_by_side(Done first, Done second) const {
  Outcome<> of_first, of_second;
  io::Scope scope(context.core.loop);
  scope.spawn(keep_outcome(std::move(first), of_first));
  scope.spawn(keep_outcome(std::move(second), of_second));
  co_await scope.join();
  co_return of_first.ok() ? of_second : of_first;
}

}  // namespace steppe::server
