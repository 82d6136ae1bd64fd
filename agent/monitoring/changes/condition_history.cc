#include "agent/monitoring/changes/condition_history.h"

#include "agent/changes/description.h"
#include "agent/monitoring/conditions/end_reason.h"
#include "agent/monitoring/conditions/monitor.h"
#include "agent/monitoring/conditions/stored_set.h"
#include "agent/state/tables/tables.h"

namespace steppe::changes {
namespace {

// A cause never quotes a task's output.
schema::Change record_of(const schema::Condition& condition, std::string result) {
  schema::Change change;
  change.set_kind("condition");
  change.set_action(condition.kind());
  change.set_severity(condition.severity());
  change.set_namespace_(condition.namespace_());
  change.set_object(clipped(condition.subject()));
  change.set_detail(clipped(condition.cause()));
  change.set_job_id(clipped(condition.job_id()));
  change.set_node_id(condition.node_id());
  change.set_result(std::move(result));
  return change;
}

}  // namespace

io::Task<void> record_conditions(server::Core& core, conditions::Monitor& monitor,
                                 std::function<void(schema::Change)> add, std::stop_token stop) {
  conditions::ConditionMap known;
  uint64_t epoch = 0, version = 0;
  while ((co_await monitor.examined().wait({.stop = stop})).ok()) {
    const conditions::Tracker& tracker = monitor.tracker();
    if (!monitor.ready() || (epoch == monitor.epoch() && version == tracker.version())) continue;

    const state::Snapshot snapshot = core.store.snapshot();
    if (epoch != monitor.epoch()) known = conditions::load_set(snapshot, {tables::kConditions});
    epoch = monitor.epoch();
    version = tracker.version();

    std::erase_if(known, [&](const auto& entry) {
      if (tracker.active().contains(entry.first)) return false;

      add(record_of(entry.second, conditions::end_reason(snapshot, tracker, entry.second).name));
      return true;
    });
    for (const auto& [id, condition] : tracker.active()) {
      if (known.try_emplace(id, condition).second) add(record_of(condition, "began"));
    }
  }
}

}  // namespace steppe::changes
