// The condition `secret-outdated`.
#include <format>

#include "agent/monitoring/conditions/instance_conditions.h"
#include "agent/monitoring/conditions/job_conditions.h"
#include "agent/monitoring/conditions/steps.h"
#include "agent/monitoring/secrets/held_values.h"
#include "init/base/text.h"

namespace steppe::conditions {
namespace {

struct ValueHolders {
  std::set<std::string> tasks;  // in quotes
  std::set<AllocId> allocs;
};

}  // namespace

std::set<AllocId> examine_secrets(const state::Snapshot& snapshot, const state::JobView& job, JobHistory& history,
                                  Findings& out) {
  secrets::HeldValues held(snapshot);
  std::map<std::string, ValueHolders> by_variable;
  std::set<AllocId> outdated;

  for (const state::AllocView& alloc : snapshot.allocs_by_job(job.ns(), job.id(), state::Incarnation::kCurrent)) {
    if (alloc.terminal()) continue;
    const bool is_unchanged = std::max(alloc.modify_index(), held.written_at(alloc)) <= history.index;
    if (is_unchanged && !history.suspects.contains(alloc.id())) continue;

    for (const secrets::OldValue& old : held.outdated_in(alloc)) {
      ValueHolders& holders = by_variable[old.space == job.ns() ? old.path : old.path + " in " + old.space];
      holders.tasks.insert(std::format("\"{}\"", old.task));
      holders.allocs.insert(alloc.id());
      outdated.insert(alloc.id());
    }
  }
  history.variables = held.variables();

  for (const auto& [variable, holders] : by_variable) {
    const bool is_one = holders.tasks.size() == 1;
    const Diagnosis diagnosis{
        .cause =
            std::format("{} {} {} an old value of the variable {}", is_one ? "task" : "tasks",
                        join({holders.tasks.begin(), holders.tasks.end()}, ", "), is_one ? "holds" : "hold", variable),
        .next_step =
            "a task reads it when it starts, so restart the job with " + steps::restart_job({job.ns(), job.id()}),
        .alloc_id = holders.allocs.begin()->text()};
    out.add(kSecretOutdated, variable, diagnosis).condition.set_count(std::ssize(holders.allocs));
  }
  return outdated;
}

}  // namespace steppe::conditions
