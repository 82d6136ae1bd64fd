#include "agent/monitoring/secrets/variable_readers.h"

#include <optional>

#include "agent/acl/reads/task_reads.h"
#include "agent/compose/variable_plan.h"
#include "agent/model/settings/job_settings.h"
#include "agent/monitoring/secrets/held_values.h"

namespace steppe::secrets {
namespace {

// Spares the decoding of most jobs. A path is written out, or made from the task's environment or by `printf`.
bool may_read(const state::JobView& job, std::string_view path) {
  const std::string_view text = job.spec().encoded();
  return text.contains(path) || (text.contains("nomad") && (text.contains("NOMAD_") || text.contains("print")));
}

std::optional<schema::VariableReader> as_reader(const schema::Job& job, const endpoint::Right& variable) {
  std::optional<schema::VariableReader> reader;
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Task& task : group.tasks()) {
      if (!rights::reads_of(job, group, task).contains(variable)) continue;

      if (!reader) reader.emplace();
      if (!job_settings::kCompose.of(job).is_on()) continue;
      for (const std::string& item : compose::items_read_by(task.SerializeAsString())) reader->add_project_items(item);
    }
  }
  return reader;
}

std::set<std::string> outdated_tasks(const state::Snapshot& snapshot, const state::JobView& job,
                                     const endpoint::Right& variable) {
  HeldValues held(snapshot);
  std::set<std::string> tasks;
  for (const state::AllocView& alloc : snapshot.allocs_by_job(job.ns(), job.id(), state::Incarnation::kCurrent)) {
    for (const OldValue& old : held.outdated_in(alloc)) {
      if (old.space == variable.space && old.path == variable.name) tasks.insert(old.task);
    }
  }
  return tasks;
}

}  // namespace

schema::VariableReadersReply readers_of(const state::Snapshot& snapshot, const std::string& space,
                                        const std::string& path, const endpoint::Identity& caller) {
  const endpoint::Right variable{endpoint::Right::Kind::kVariable, space, path, endpoint::VariableAccess::kRead};
  schema::VariableReadersReply out;

  snapshot.each_job({}, state::Order::kForward, [&](const state::JobView& job) {
    const bool is_run = !job.parent_id().empty() && snapshot.job(job.ns(), job.parent_id());
    if (is_run || !may_read(job, path) || !caller.allows(endpoint::Capability::kReadJob, job.ns())) return true;
    std::optional<schema::VariableReader> reader = as_reader(job.decode(), variable);
    if (!reader) return true;

    reader->set_namespace_(std::string(job.ns()));
    reader->set_job_id(std::string(job.id()));
    reader->set_stopped(job.stop());
    for (const std::string& task : outdated_tasks(snapshot, job, variable)) reader->add_outdated_tasks(task);
    *out.add_readers() = *std::move(reader);
    return true;
  });
  return out;
}

}  // namespace steppe::secrets
