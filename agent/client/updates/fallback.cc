#include "agent/client/updates/fallback.h"

#include <format>

#include "agent/model/updates/protocol.h"
#include "agent/schema/alloc.pb.h"

namespace steppe::client {
namespace {

bool same_instance(const schema::Allocation& a, const schema::Allocation& b) {
  return a.name() == b.name() && a.namespace_() == b.namespace_() && a.job().create_index() == b.job().create_index();
}

// Returns null unless `doubted` is the newest allocation of its instance, and an earlier version has worked here.
AllocRunner* reserve_of(const AllocRunner& doubted, const AllocRunners& allocs) {
  const schema::Allocation& own = doubted.alloc();
  if (doubted.healthy().value_or(false) || !doubted.desired_to_run() || !allows_fallback(own)) return nullptr;

  AllocRunner* reserve = nullptr;
  for (const auto& [id, runner] : allocs) {
    const schema::Allocation& other = runner->alloc();
    if (!same_instance(other, own)) continue;
    if (other.create_index() > own.create_index()) return nullptr;

    if (!has_worked(*runner) || other.job().version() >= own.job().version()) continue;
    if (reserve == nullptr || other.create_index() > reserve->alloc().create_index()) reserve = runner.get();
  }
  return reserve;
}

}  // namespace

bool has_worked(const AllocRunner& runner) {
  return runner.healthy().value_or(!model::expects_verdict(runner.alloc()));
}

bool allows_fallback(const schema::Allocation& alloc) {
  const schema::TaskGroup* group = group_of(alloc);
  if (group == nullptr || !model::expects_verdict(alloc)) return false;
  if (!group->update().auto_revert() && !alloc.update_order().judged_alone()) return false;
  // A sticky disk has gone to the new allocation, so the old one would start without its data.
  if (group->ephemeral_disk().sticky() || group->ephemeral_disk().migrate()) return false;
  if (!group->has_disconnect()) return true;

  const schema::DisconnectStrategy& rule = group->disconnect();
  return rule.stop_on_client_after() <= 0 &&
         (alloc.job().type() == "system" || (rule.has_replace() && !rule.replace()));
}

std::set<std::string> fallback_reserves(const AllocRunners& allocs) {
  std::set<std::string> ids;
  for (const auto& [id, runner] : allocs) {
    if (const AllocRunner* reserve = reserve_of(*runner, allocs)) ids.insert(reserve->alloc().id());
  }
  return ids;
}

std::vector<std::string> fall_back(const AllocRunners& allocs) {
  std::vector<std::string> revived;
  for (const auto& [id, bad] : allocs) {
    // Servers that know of a service's failure may have replaced it on another node.
    const bool servers_know = bad->alloc().job().type() != "system" && bad->verdict_sent();
    AllocRunner* reserve = bad->healthy() && !servers_know ? reserve_of(*bad, allocs) : nullptr;
    if (reserve == nullptr || !reserve->finished() || reserve->desired_to_run()) continue;

    const std::string why =
        std::format("Version {} is not healthy and no server answers, so the node goes back to version {}",
                    bad->alloc().job().version(), reserve->alloc().job().version());
    if (!bad->finished()) bad->give_up(why);
    else if (reserve->run_again(why)) revived.push_back(reserve->alloc().id());
  }
  return revived;
}

}  // namespace steppe::client
