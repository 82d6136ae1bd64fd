#include "agent/acl/denial_log.h"

#include "init/base/text.h"

namespace steppe::acl {

void DenialLog::note(const endpoint::Workload& task, const endpoint::Right& right) {
  if (right.name.size() + right.space.size() > kLongestName || !is_utf8(right.name) || !is_utf8(right.space)) return;

  const std::lock_guard lock(mutex_);
  const std::pair job(task.space, task.job_id);
  if (seen_.size() >= kMostJobs && !seen_.contains(job)) return;

  std::set<Denial>& of_job = seen_[job];
  if (of_job.size() < kMostOfJob && of_job.insert(Denial{task, right}).second) fresh_.push_back({task, right});
}

std::vector<Denial> DenialLog::take(size_t limit) {
  const std::lock_guard lock(mutex_);
  std::vector<Denial> taken;
  for (; !fresh_.empty() && taken.size() < limit; fresh_.pop_back()) taken.push_back(std::move(fresh_.back()));
  return taken;
}

void DenialLog::forget() {
  const std::lock_guard lock(mutex_);
  if (fresh_.empty()) seen_.clear();
}

}  // namespace steppe::acl
