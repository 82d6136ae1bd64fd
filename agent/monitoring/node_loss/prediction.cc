#include "agent/monitoring/node_loss/prediction.h"

#include <algorithm>

#include "agent/monitoring/node_loss/cluster_effects.h"
#include "agent/monitoring/node_loss/data_effects.h"
#include "agent/monitoring/node_loss/job_effects.h"
#include "agent/schema/log.pb.h"
#include "agent/server/core/core.h"
#include "agent/volumes/rows.h"
#include "init/io/wait.h"

namespace steppe::node_loss {
namespace {

schema::LogNodeStatus going_down(const Death& death) {
  schema::LogNodeStatus command;
  command.set_node_id(death.node.id().text());
  command.set_status("down");
  command.set_updated_at(death.now.unix_ns / std::nano::den);
  command.set_unix_ns(death.now.unix_ns);
  return command;
}

// Removing the node is the last step of a recovery.
int urgency(const schema::NodeLossEffect* effect) {
  const schema::Condition& condition = effect->condition();
  return condition.kind() == kStaysListed.name ? 0 : conditions::severity_rank(condition.severity());
}

}  // namespace

io::Task<Result<schema::NodeLoss>> predict(io::Loop& loop, state::Store& store,
                                           std::vector<server::MemberHealth> servers, std::string node_id) {
  const state::Snapshot before = store.snapshot();
  const auto node = volumes::find_node(before, node_id);
  if (!node) co_return Error(Code::kNotFound, "node not found");

  schema::NodeLoss out;
  out.set_node_id(node->id().text());
  out.set_node_name(std::string(node->name()));
  const Death death{before, *node, loop.wall(), out};

  rollout::Rehearsal rehearsal(loop, store, {.now = death.now, .config = server::scheduler_config(before)});
  STEPPE_CO_TRY_VOID(rehearsal.apply(schema::LOG_NODE_STATUS, going_down(death)));
  const state::Snapshot after = rehearsal.snapshot();

  auto read_state = [&] {
    add_member_effects(death, servers);
    std::vector<volumes::DataSet> found = sets_at_stake(death);
    for (const volumes::DataSet& set : found) add_set_effect(death, after, set);
    add_other_data_effects(death);
    add_address_effects(death);
    return found;
  };
  const std::vector<volumes::DataSet> sets = co_await io::run_blocking(loop, read_state);
  STEPPE_CO_TRY_VOID(co_await add_job_effects(death, rehearsal, sets));

  std::stable_sort(out.mutable_effects()->pointer_begin(), out.mutable_effects()->pointer_end(),
                   [](const auto* a, const auto* b) { return urgency(a) > urgency(b); });
  co_return out;
}

}  // namespace steppe::node_loss
