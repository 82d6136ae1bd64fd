#include "agent/server/rights/denial_rows.h"

#include <algorithm>
#include <utility>

#include "agent/server/rights/task_rules.h"
#include "agent/state/tables/tables.h"

namespace steppe::rights {
namespace {

constexpr int kMostStoredOfJob = 16;
constexpr Duration kDenialRefresh = std::chrono::hours(1);

std::optional<state::AllocView> alloc_of(const state::Snapshot& snapshot, const schema::TaskDenial& row) {
  const Result<AllocId> id = AllocId::parse(row.alloc_id());
  return id.ok() ? snapshot.alloc(*id) : std::nullopt;
}

bool still_counts(const state::Snapshot& snapshot, std::span<const schema::ACLPolicy> policies,
                  const schema::TaskDenial& row, WallTime now) {
  const bool is_known = row.kind() <= std::to_underlying(endpoint::Right::Kind::kCapability) &&
                        row.access() <= std::to_underlying(endpoint::VariableAccess::kDestroy);
  const auto job = snapshot.job(row.task().namespace_(), row.task().job_id());
  const auto alloc = alloc_of(snapshot, row);
  if (!is_known || !job || !alloc || now - WallTime{row.time()} >= kDenialLife) return false;
  if (alloc->terminal() && alloc->create_index() < job->job_modify_index()) return false;

  // The owner knows of what a rule denies.
  const acl::Denial denial = from_row(row);
  const Standing standing = TaskRules(policies, denial.task).standing(denial.right);
  return standing == Standing::kMissing || standing == Standing::kUnnamable;
}

}  // namespace

schema::TaskDenial to_row(const acl::Denial& denial) {
  schema::TaskDenial row;
  row.mutable_task()->set_namespace_(denial.task.space);
  row.mutable_task()->set_job_id(denial.task.job_id);
  row.mutable_task()->set_group(denial.task.group);
  row.mutable_task()->set_task(denial.task.task);
  row.set_alloc_id(denial.task.alloc_id);

  row.set_kind(std::to_underlying(denial.right.kind));
  row.set_namespace_(denial.right.space);
  row.set_name(denial.right.name);
  row.set_access(std::to_underlying(denial.right.access));
  return row;
}

acl::Denial from_row(const schema::TaskDenial& row) {
  const schema::ACLJobLink& task = row.task();
  return {{task.namespace_(), task.job_id(), task.group(), task.task(), row.alloc_id()},
          {static_cast<endpoint::Right::Kind>(row.kind()), row.namespace_(), row.name(),
           static_cast<endpoint::VariableAccess>(row.access())}};
}

schema::JobDenials open_denials(const state::Snapshot& snapshot, const std::string& space, const std::string& job_id,
                                WallTime now) {
  schema::JobDenials stored, open;
  if (!tables::kJobDenials.read(snapshot, space + "/" + job_id, stored)) return open;

  const std::vector<schema::ACLPolicy> policies = policies_of_job(snapshot, space, job_id);
  for (const schema::TaskDenial& row : stored.denials()) {
    if (still_counts(snapshot, policies, row, now)) *open.add_denials() = row;
  }
  return open;
}

schema::JobDenials with_denials(const state::Snapshot& snapshot, const std::vector<schema::TaskDenial>& fresh,
                                WallTime now) {
  const schema::ACLJobLink& job = fresh.front().task();
  const std::vector<schema::ACLPolicy> policies = policies_of_job(snapshot, job.namespace_(), job.job_id());
  schema::JobDenials all = open_denials(snapshot, job.namespace_(), job.job_id(), now);

  for (schema::TaskDenial row : fresh) {
    row.set_time(now.unix_ns);
    if (!still_counts(snapshot, policies, row, now)) continue;

    const auto same = std::ranges::find_if(*all.mutable_denials(), [&](const schema::TaskDenial& other) {
      return other.task().group() == row.task().group() && other.task().task() == row.task().task() &&
             from_row(other).right == from_row(row).right;
    });
    if (same == all.mutable_denials()->end()) {
      if (all.denials_size() < kMostStoredOfJob) *all.add_denials() = row;
    } else if (now - WallTime{same->time()} > kDenialRefresh ||
               alloc_of(snapshot, row)->create_index() > alloc_of(snapshot, *same)->create_index()) {
      *same = row;
    }
  }
  return all;
}

}  // namespace steppe::rights
