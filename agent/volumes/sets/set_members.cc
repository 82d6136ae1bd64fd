#include "agent/volumes/sets/set_members.h"

#include <algorithm>
#include <functional>

#include "agent/volumes/home_users.h"
#include "agent/volumes/shared_job.h"
#include "agent/volumes/together_homes.h"

namespace steppe::volumes {
namespace {

// A drain moves volumes one by one, so a home that has partly followed to the node counts.
std::vector<schema::Home> sharers_of(const state::Snapshot& snapshot, const schema::Home& own) {
  const std::string& node_id = own.copies(0).node_id();
  const auto has_moved_here = [&](const schema::HomeCopy& copy) {
    return std::ranges::contains(copy.data(), node_id, &schema::HomeData::moved_to);
  };

  std::vector<schema::Home> sharers;
  for (const schema::HomeData& data : own.copies(0).data()) {
    if (!is_managed_volume(data)) continue;
    const auto saves_it = [&](const schema::Home& home) {
      return std::ranges::any_of(data_to_save(snapshot, home), std::bind_front(is_same_data, data));
    };

    for (const schema::HomeCopy& copy : own.copies()) {
      if (copy.node_id() != node_id && !has_moved_here(copy)) continue;
      for (schema::Home& other : namesakes_on(snapshot, copy.node_id(), own, data)) {
        const schema::HomeCopy& newest = other.copies(0);
        const bool is_near =
            newest.node_id() == copy.node_id() && (copy.node_id() == node_id || has_moved_here(newest));
        if (is_near && saves_it(other) && saves_it(own)) sharers.push_back(std::move(other));
      }
    }
  }
  return sharers;
}

// Returns the homes of a job whose groups stay together. A volume that a removed group has left is apart from them.
std::vector<schema::Home> rest_of_project(const state::Snapshot& snapshot, const schema::Home& home,
                                          SetMembers& members) {
  if (members.whole_jobs.contains(home.job_id())) return {};
  if (home.stays_together() && !snapshot.job(home.namespace_(), home.job_id())) {
    members.whole_jobs.insert(home.job_id());
    std::vector<schema::Home> left = homes_of_job(snapshot, home.namespace_(), home.job_id());
    std::erase_if(left, [&](const schema::Home& one) { return data_to_save(snapshot, one).empty(); });
    return left;
  }

  if (!keeps_groups_together(snapshot, home.namespace_(), home.job_id())) return {};
  if (data_at_stake(snapshot, home).empty() && !data_to_save(snapshot, home).empty()) return {};

  members.whole_jobs.insert(home.job_id());
  return homes_kept_together(snapshot, home.namespace_(), home.job_id());
}

void add_failover_rule(const model::StandbyPolicy& its, model::StandbyPolicy& common) {
  common.overlaps = false;
  if (!common.lease || !its.lease) {
    common.lease.reset();
    common.max_loss.reset();
    return;
  }

  common.lease = std::max(*common.lease, *its.lease);
  if (its.max_loss) common.max_loss = std::min(*its.max_loss, common.max_loss.value_or(*its.max_loss));
}

}  // namespace

SetMembers members_with(const state::Snapshot& snapshot, const schema::Home& own) {
  SetMembers members;
  std::vector<schema::Home> pending = rest_of_project(snapshot, own, members);
  if (pending.empty() && !own.copies().empty()) pending.push_back(own);

  std::set<std::string> seen;
  while (!pending.empty()) {
    schema::Home next = std::move(pending.back());
    pending.pop_back();
    if (!seen.insert(home_key(next)).second) continue;

    std::ranges::move(rest_of_project(snapshot, next, members), std::back_inserter(pending));
    std::ranges::move(sharers_of(snapshot, next), std::back_inserter(pending));
    members.homes.push_back(std::move(next));
  }

  std::ranges::sort(members.homes, {}, &schema::Home::name);
  return members;
}

model::StandbyPolicy common_policy(const state::Snapshot& snapshot, const std::vector<schema::Home>& homes) {
  std::vector<std::optional<bool>> words;
  std::vector<model::StandbyPolicy> running, stopped;
  for (const schema::Home& home : homes) {
    words.push_back(owners_word(snapshot, home).copy);
    for (const SharedGroup& user : shared_groups_using(snapshot, home)) {
      model::StandbyPolicy its = model::standby_policy(*user.job, user.group());
      // Only the tasks of an instance have a lease on its home.
      if (home.job_id().empty()) its = {.interval = its.interval, .max_pause = its.max_pause};
      (user.job->stop() ? stopped : running).push_back(its);
    }
  }

  // A stopped job holds up no failover of the others.
  const std::vector<model::StandbyPolicy>& counted = running.empty() ? stopped : running;
  model::StandbyPolicy common = counted.empty() ? model::StandbyPolicy() : counted.front();
  for (const model::StandbyPolicy& its : counted) {
    if (its == common) continue;
    common.interval = std::min(common.interval, its.interval);
    common.max_pause = std::min(common.max_pause, its.max_pause);
    add_failover_rule(its, common);
  }
  common.wanted = common_word(words);
  return common;
}

}  // namespace steppe::volumes
