#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"
#include "agent/server/tenancy/variable_locks.h"

namespace steppe::server {

// The Variables.* methods. A write is judged on the row as the leader has it, and committed only if the row is still
// that one; otherwise it is judged again.
class VariableEndpoint {
 public:
  VariableEndpoint(Core& core, VariableLocks& locks) : core_(core), locks_(locks) {}
  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  using Call = endpoint::Call;
  struct Order;

  Done read(const schema::VariableReadRequest& request, const Call& call, schema::VariableReadReply& reply);
  Done list(const schema::VariableReadRequest& request, const Call& call, schema::VariableListReply& reply);
  Done watch(const schema::VariableWatchRequest& request, const Call& call, schema::VariableWatchReply& reply);
  Done apply(const schema::VariableWriteRequest& request, const Call& call, schema::VariableWriteReply& reply);
  Done remove(const schema::VariableWriteRequest& request, const Call& call, schema::VariableWriteReply& reply);

  Done carry_out(Order order, const Call& call, schema::VariableWriteReply& reply);
  // Fills in the reply. No write: that is the whole answer.
  using Verdict = endpoint::Outcome<std::optional<schema::ItemWrite>>;
  Verdict judge(const Order& order, const Call& call, schema::VariableWriteReply& reply);
  Verdict judge_holder(const Order& order, const std::optional<VariableRow>& row, schema::VariableWriteReply& reply);
  Verdict judge_put(const Order& order, const state::Snapshot& snapshot, schema::VariableWriteReply& reply);

  Core& core_;
  VariableLocks& locks_;
  io::Permits under_quota_{core_.loop, 1};  // no two writes count on the same room
};

}  // namespace steppe::server
