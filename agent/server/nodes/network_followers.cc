#include "agent/server/nodes/network_followers.h"

#include <set>

#include "agent/scheduler/shared_networks.h"
#include "agent/schema/log.pb.h"

namespace steppe::server {

std::vector<schema::Evaluation> evals_of_network_followers(Core& core, const state::Snapshot& snapshot,
                                                           const schema::LogAllocClientUpdate& updates) {
  std::set<std::pair<std::string_view, std::string_view>> started;
  for (const schema::Allocation& update : updates.allocs()) {
    // Only a group with a network of its own reports an address.
    if (update.client_status() != "running" || update.network_status().address().empty()) continue;

    const auto alloc = snapshot.alloc(*AllocId::parse(update.id()));
    if (alloc && alloc->client_status() != state::ClientStatus::kRunning) started.emplace(alloc->ns(), alloc->job_id());
  }

  std::vector<schema::Evaluation> evals;
  for (const auto& [space, id] : started) {
    const auto job = snapshot.job(space, id);
    if (!job || job->type() != state::JobType::kService) continue;

    for (const std::string& follower : scheduler::jobs_to_follow(snapshot, job->decode())) {
      if (const auto other = snapshot.job(space, follower))
        evals.push_back(new_eval(core, space, follower, "service", other->priority(), "node-update"));
    }
  }
  return evals;
}

}  // namespace steppe::server
