#include "agent/volumes/shared_job.h"

#include <algorithm>
#include <optional>
#include <string>

#include "agent/volumes/home_users.h"

namespace steppe::volumes {
namespace {

std::optional<SharedGroup> find_group_of_job(const state::Snapshot& snapshot, std::string_view space,
                                             std::string_view job_id, const std::string& name) {
  SharedGroup found{shared_job(snapshot, space, job_id)};
  const auto& groups = found.job->task_groups();
  const auto group = std::ranges::find(groups, name, &schema::TaskGroup::name);
  if (group == groups.end()) return std::nullopt;

  found.position = static_cast<int>(group - groups.begin());
  return found;
}

}  // namespace

std::shared_ptr<const schema::Job> shared_job(const state::Snapshot& snapshot, std::string_view space,
                                              std::string_view job_id) {
  const auto view = snapshot.job(space, job_id);
  if (!view) return std::make_shared<const schema::Job>();

  thread_local std::string last_encoded;
  thread_local std::shared_ptr<const schema::Job> last;
  if (last == nullptr || last_encoded != view->spec().encoded()) {
    last = std::make_shared<const schema::Job>(view->spec().decode());
    last_encoded = view->spec().encoded();
  }
  return last;
}

std::vector<SharedGroup> shared_groups_using(const state::Snapshot& snapshot, const schema::Home& home) {
  std::vector<SharedGroup> groups;
  if (auto own = find_group_of_job(snapshot, home.namespace_(), home.job_id(), home.task_group()))
    groups.push_back(*std::move(own));
  if (!home.job_id().empty() || home.copies().empty() || home.copies(0).data().empty()) return groups;

  for (const schema::HomeUser& user : home.users()) {
    auto found = find_group_of_job(snapshot, home.namespace_(), user.job_id(), user.task_group());
    if (found && mounts(*found->job, found->group(), home.copies(0).data(0), Access::kAny))
      groups.push_back(*std::move(found));
  }
  return groups;
}

}  // namespace steppe::volumes
