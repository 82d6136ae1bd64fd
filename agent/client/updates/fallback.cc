#include "agent/client/updates/fallback.h"

#include <algorithm>
#include <format>

#include "agent/client/hooks/update_lock.h"
#include "agent/model/group_data.h"
#include "agent/model/groups/start_order.h"
#include "agent/model/groups/together.h"
#include "agent/model/updates/data_reverts.h"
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
  if (!doubted.desired_to_run() || !allows_fallback(own)) return nullptr;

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

// Whether `other` has replaced an allocation in the same turn as `own`. A migration that has completed is not undone.
bool is_of_same_turn(const schema::Allocation& own, const schema::Allocation& other) {
  const schema::Job& job = other.job();
  if (!other.update_order().judged_alone() || (job.type() != "system" && !model::stays_together(job))) return false;
  if (own.job().create_index() != job.create_index() || own.job().version() != job.version()) return false;
  return other.create_index() > job.job_modify_index() && group_of(other) != nullptr &&
         !model::runs_once(job, *group_of(other));
}

struct Retreat {
  AllocRunner *from, *to;
};

bool may_meet_newer_data(const Retreat& retreat) {
  const schema::Allocation& failed = retreat.from->alloc();
  std::set<std::string> stateful;
  for (const auto& task : retreat.from->tasks()) {
    for (const auto& [path, name] : task->input().hook_env.image_volumes) {
      if (model::is_worth_keeping(failed.job(), *group_of(failed), {model::kNamedVolume, name, path}))
        stateful.insert(failed.task_group());
    }
  }
  return !model::may_go_back(failed.job(), retreat.to->alloc().job(), stateful);
}

// Returns what goes back if `doubted` fails.
std::vector<Retreat> retreats_of(const AllocRunner& doubted, const AllocRunners& allocs) {
  std::vector<Retreat> retreats;
  if (doubted.healthy().value_or(false) || reserve_of(doubted, allocs) == nullptr) return retreats;

  for (const auto& [id, runner] : allocs) {
    if (runner.get() != &doubted && !is_of_same_turn(doubted.alloc(), runner->alloc())) continue;
    if (AllocRunner* reserve = reserve_of(*runner, allocs)) retreats.push_back({runner.get(), reserve});
  }
  if (std::ranges::any_of(retreats, may_meet_newer_data)) retreats.clear();
  return retreats;
}

bool works_under_lock(AllocRunner& runner) {
  return runner.healthy().value_or(true) && runner.has_directory() && !take_update_lock(runner.directory().root()).ok();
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
    for (const Retreat& retreat : retreats_of(*runner, allocs)) ids.insert(retreat.to->alloc().id());
  }
  return ids;
}

std::vector<std::string> fall_back(const AllocRunners& allocs) {
  std::vector<std::string> revived;
  for (const auto& [id, bad] : allocs) {
    // Servers that know of a service's failure may have replaced it on another node.
    const bool servers_know = bad->alloc().job().type() != "system" && bad->verdict_sent();
    if (!bad->healthy() || servers_know) continue;

    for (const auto& [from, to] : retreats_of(*bad, allocs)) {
      if (!to->finished() || to->desired_to_run() || (!from->finished() && works_under_lock(*from))) continue;

      const std::string why =
          std::format("Version {} is not healthy and no server answers, so the node goes back to version {}",
                      from->alloc().job().version(), to->alloc().job().version());
      if (!from->finished()) from->give_up(why);
      else if (to->run_again(why)) revived.push_back(to->alloc().id());
    }
  }
  return revived;
}

}  // namespace steppe::client
