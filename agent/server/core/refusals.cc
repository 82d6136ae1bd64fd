#include "agent/server/core/refusals.h"

#include <algorithm>

#include "agent/schema/enrollment.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

constexpr Duration kRefusalRewritten = std::chrono::minutes(1);

}  // namespace

std::vector<RefusedAgent> refused_agents(const state::Snapshot& snapshot) {
  std::vector<RefusedAgent> agents;
  tables::kAgentRefusals.each(snapshot, "", [&](const state::ItemView& item, const schema::AgentRefusal& row) {
    agents.push_back({std::string(item.id()), row.cause(), row.next_step(), {row.at()}});
  });
  return agents;
}

io::Task<void> note_refusal(Core& core, RefusedAgent agent) {
  const int64_t now = core.loop.wall().unix_ns;
  const std::vector<RefusedAgent> all = refused_agents(core.store.snapshot());
  const auto before = std::ranges::find(all, agent.name, &RefusedAgent::name);
  if (agent.name.empty() || (before == all.end() && all.size() >= kMostRefusals)) co_return;
  if (before != all.end() && now - before->at.unix_ns < kRefusalRewritten.count()) co_return;

  schema::AgentRefusal row;
  row.set_cause(agent.cause);
  row.set_next_step(agent.next_step);
  row.set_at(now);
  (void)co_await ItemBatch().put(tables::kAgentRefusals, agent.name, row).commit(core);
}

io::Task<void> prolong_refusal(Core& core, std::string name) {
  const std::vector<RefusedAgent> all = refused_agents(core.store.snapshot());
  const auto before = std::ranges::find(all, name, &RefusedAgent::name);
  if (before != all.end()) co_await note_refusal(core, *before);
}

}  // namespace steppe::server
