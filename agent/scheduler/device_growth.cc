// Lets a request for all devices follow its node. eval_run.h has the declaration.
#include <algorithm>

#include "agent/model/alloc_status.h"
#include "agent/model/devices/device_asks.h"
#include "agent/model/settings/job_settings.h"
#include "agent/scheduler/eval_run.h"
#include "agent/scheduler/group_ask.h"
#include "agent/schema/alloc.pb.h"

namespace steppe::scheduler {
namespace {

bool asks_for_all_devices(const schema::Task& task) { return task.meta().contains(job_settings::kAllDevices.key); }

schema::Allocation* planned_update_of(schema::Plan& plan, const schema::Allocation& alloc) {
  const auto on_node = plan.mutable_node_allocation()->find(alloc.node_id());
  if (on_node == plan.mutable_node_allocation()->end()) return nullptr;

  for (schema::Allocation& planned : *on_node->second.mutable_items()) {
    if (planned.id() == alloc.id()) return &planned;
  }
  return nullptr;
}

void grow_grants_of(EvalRun& run, const JobAlloc& item, const schema::TaskGroup& group) {
  const state::AllocView& view = run.view_of(*item.alloc);
  const auto ordinal = run.cluster.columns().ordinal(view.node_id());
  if (!ordinal || run.proposed.stopped(view.id()) || !run.snapshot.node(*ordinal)->placeable()) return;

  // An update that says "unknown" would overwrite what the node has reported since.
  schema::Allocation* planned = planned_update_of(run.out.plan, *item.alloc);
  if ((planned != nullptr ? planned : item.alloc)->client_status() == "unknown") return;

  DeviceLedger& ledger = run.proposed.ledger(*ordinal).devices;
  schema::AllocatedResources resources = item.alloc->allocated_resources();
  bool grown = false;
  for (const schema::Task& task : group.tasks()) {
    if (ledger.add_free(run.checker, task, gpu_use_of(*item.job), (*resources.mutable_tasks())[task.name()]))
      grown = true;
  }
  if (!grown) return;

  if (planned == nullptr) {
    planned = &run.plan.add(*item.alloc);
    *planned->mutable_job() = *item.job;
    planned->set_modify_time(run.options.now.unix_ns);
  }
  *planned->mutable_allocated_resources() = std::move(resources);
}

}  // namespace

void grow_device_grants(EvalRun& run, const AllocSet& allocs) {
  const auto has_such_task = [](const schema::TaskGroup& group) {
    return std::ranges::any_of(group.tasks(), asks_for_all_devices);
  };
  // A batch job would begin its work again.
  if (run.job == nullptr || run.job->type().ends_with("batch")) return;
  if (std::ranges::none_of(run.job->task_groups(), has_such_task)) return;

  for (const JobAlloc& item : allocs) {
    if (item.job == nullptr || model::terminal(*item.alloc)) continue;

    const schema::TaskGroup* group = run.group_of(*item.job, item.alloc->task_group());
    if (group != nullptr && has_such_task(*group)) grow_grants_of(run, item, *group);
  }
}

}  // namespace steppe::scheduler
