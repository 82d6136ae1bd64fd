#include "agent/client/volumes/copy_rules.h"

#include <algorithm>
#include <format>

namespace steppe::client {

using volumes::CopyState;

CopyState state_for_move(const schema::CopyRecord& record, std::string_view move_id) {
  const CopyState state = volumes::copy_state_named(record.state());
  if (record.move().id() == move_id) return state;
  if (!keeps_tasks_off(record)) return CopyState::kLive;
  return state == CopyState::kMoved ? CopyState::kOutdated : CopyState::kBusy;
}

CopyState state_for_target(const schema::CopyRecord& record, const schema::VolumeMove& move) {
  const CopyState state = state_for_move(record, move.id());
  const bool is_base = !move.base_move_id().empty() && move.base_move_id() == record.move().id();
  return state == CopyState::kOutdated && is_base ? CopyState::kBase : state;
}

Result<CopyState> state_after(CopyState state, const schema::MoveOrder& order) {
  using enum CopyState;
  namespace verbs = volumes::order;
  const schema::VolumeMove& move = order.move();
  const auto is = [&](const char* verb, std::initializer_list<CopyState> from) {
    return order.verb() == verb && std::ranges::contains(from, state);
  };

  if (order.verb() == verbs::kInspect) return state;
  if (is(verbs::kReceive, {kEmpty, kIncoming, kBase}) || (is(verbs::kReceive, {kMissing}) && move.named()))
    return kIncoming;
  if (is(verbs::kOpen, {kIncoming, kArrived})) return kArrived;
  if (is(verbs::kFreeze, {kLive, kEmpty, kFrozen})) return kFrozen;
  if (is(verbs::kRetire, {kFrozen, kMoved})) return kMoved;
  if (is(verbs::kThaw, {kFrozen, kLive, kEmpty}) || (is(verbs::kThaw, {kMoved}) && move.reverted())) return kLive;
  if (is(verbs::kDiscard, {kIncoming, kEmpty, kMissing})) return kMissing;
  if (is(verbs::kDiscard, {kMoved}) && move.delete_source()) return kMissing;

  for (const char* verb : {verbs::kBeginPass, verbs::kCompare, verbs::kWrite}) {
    if (is(verb, {kIncoming})) return state;
  }
  for (const char* verb : {verbs::kBeginPass, verbs::kDescribe, verbs::kRead}) {
    if (is(verb, {kFrozen}) || (is(verb, {kLive, kEmpty}) && !move.stopping())) return state;
  }
  return Error(Code::kExists, std::format("its copy of volume {} is {}, so it refuses the step \"{}\"", move.name(),
                                          volumes::name_of(state), order.verb()));
}

bool keeps_tasks_off(const schema::CopyRecord& record) {
  const CopyState state = volumes::copy_state_named(record.state());
  return state != CopyState::kLive && state != CopyState::kArrived;
}

}  // namespace steppe::client
