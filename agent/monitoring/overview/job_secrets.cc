#include "agent/monitoring/overview/job_secrets.h"

#include <format>
#include <set>

#include "agent/acl/reads/task_reads.h"
#include "agent/server/tenancy/variable_rules.h"
#include "agent/state/tables/tables.h"

namespace steppe::overview {

void describe_secrets(const state::Snapshot& snapshot, const schema::Job& job, const endpoint::Identity& reader,
                      schema::JobOverviewReply& out) {
  const auto exists = [&](const std::string& space, const std::string& path) {
    return snapshot.item(tables::kVariables, server::variable_id(space, path)).has_value();
  };
  std::set<std::pair<std::string, std::string>> found;
  const auto add_own = [&](const std::string& path) {
    if (exists(job.namespace_(), path)) found.emplace(job.namespace_(), path);
  };

  const std::string own = "nomad/jobs/" + (job.parent_id().empty() ? job.id() : job.parent_id());
  add_own(own);
  for (const schema::TaskGroup& group : job.task_groups()) {
    add_own(std::format("{}/{}", own, group.name()));
    for (const schema::Task& task : group.tasks()) {
      add_own(std::format("{}/{}/{}", own, group.name(), task.name()));
      for (const endpoint::Right& read : rights::reads_of(job, group, task)) {
        if (read.kind == endpoint::Right::Kind::kVariable && !read.name.starts_with("kv:"))
          found.emplace(read.space, read.name);
      }
    }
  }

  for (const auto& [space, path] : found) {
    if (!reader.allows_variable(endpoint::VariableAccess::kList, space, path)) continue;
    schema::OverviewSecret& one = *out.add_secrets();
    one.set_namespace_(space);
    one.set_path(path);
    one.set_missing(!exists(space, path));
  }
}

}  // namespace steppe::overview
