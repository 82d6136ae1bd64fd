#include "agent/client/updates/node_updates.h"

#include <algorithm>

#include "agent/client/task_hooks/artifact_hook.h"
#include "agent/client/updates/way_back.h"
#include "agent/model/alloc_status.h"
#include "agent/model/updates/protocol.h"
#include "agent/model/updates/verdict_policy.h"

namespace steppe::client {

void NodeUpdates::deliver(AllocRunner& runner, std::unique_ptr<schema::Allocation> alloc) {
  const std::string id = alloc->id();
  const bool defers = model::stop_waits(*alloc) && runner.desired_to_run() && !runner.finished() &&
                      model::updates_carefully(*parts_.context.node, runner.alloc().job());
  const bool is_stopping = !runner.desired_to_run();
  if (!defers) runner.update(std::exchange(alloc, nullptr));

  const schema::Allocation& own = runner.alloc();
  if (!defers && (!runner.desired_to_run() || !model::ordered_version(own, own.job().version()))) {
    // One that stops keeps the lock until its tasks have ended.
    if (!is_stopping) end_preparation(id);
    return;
  }

  std::shared_ptr<Preparation>& preparation = preparations_[id];
  // A node that goes back without servers revives an allocation that it has stopped.
  if (preparation != nullptr && preparation->has_stopped_runner()) std::exchange(preparation, nullptr)->end();
  if (preparation == nullptr) {
    Preparation::Owner owner{[this, id] { owner_.changed(id); }, [this] { admit_successors(); }};
    preparation = std::make_shared<Preparation>(parts_, runner, std::move(owner));
    scope_.spawn(run(preparation));
  }
  preparation->defer(std::move(alloc));
  owner_.changed(id);  // Servers that were restored have forgotten the report.
}

io::Task<void> NodeUpdates::run(std::shared_ptr<Preparation> preparation) const {
  const std::stop_callback with_client(scope_.token(), [&preparation] { preparation->end(); });
  co_await preparation->run();
}

// The allocations of a renamed group name no predecessor, or one that has never started.
bool NodeUpdates::waits_for(const schema::Allocation& successor, const Preparation& preparation) const {
  const schema::Allocation* old = preparation.deferred_stop();
  if (old == nullptr || old->namespace_() != successor.namespace_() || old->job_id() != successor.job_id())
    return false;
  if (old->name() == successor.name()) return true;

  const auto has_started = [](const auto& task) { return task->snapshot().attempt > 0; };
  const auto previous = allocs_.find(successor.previous_allocation());
  return old->stop_cause() == schema::STOP_GROUP_REMOVED &&
         (previous == allocs_.end() || std::ranges::none_of(previous->second->tasks(), has_started));
}

bool NodeUpdates::is_held_back(const schema::Allocation& successor) const {
  return !model::terminal(successor) &&
         std::ranges::any_of(preparations_, [&](const auto& entry) { return waits_for(successor, *entry.second); });
}

std::unique_ptr<schema::Allocation> NodeUpdates::hold_if_successor(std::unique_ptr<schema::Allocation> alloc) {
  if (const auto known = successors_.extract(alloc->id()); known && !alloc->has_job())
    *alloc->mutable_job() = known.mapped()->job();
  if (!is_held_back(*alloc)) return alloc;

  const std::string id = alloc->id();
  successors_[id] = std::move(alloc);
  return nullptr;
}

void NodeUpdates::follow_servers(const std::set<std::string>& listed) {
  std::erase_if(successors_, [&](const auto& entry) { return !listed.contains(entry.first); });
  admit_successors();

  for (const auto& [id, preparation] : preparations_) {
    Successors own;
    for (const auto& [successor_id, successor] : successors_) {
      if (waits_for(*successor, *preparation)) own.push_back(successor);
    }
    preparation->follow_servers(std::move(own));
  }
}

void NodeUpdates::admit_successors() {
  for (const auto& [id, successor] : std::map(successors_)) {
    if (is_held_back(*successor)) continue;
    successors_.erase(id);
    owner_.admit(std::make_unique<schema::Allocation>(*successor));
  }
}

void NodeUpdates::end_preparation(const std::string& alloc_id) {
  const auto ended = preparations_.extract(alloc_id);
  if (!ended) return;

  ended.mapped()->end();
  owner_.changed(alloc_id);
}

void NodeUpdates::forget(const std::string& alloc_id) {
  end_preparation(alloc_id);
  admit_successors();
}

void NodeUpdates::describe(schema::Allocation& status) const {
  const auto found = preparations_.find(status.id());
  if (found == preparations_.end()) return;
  if (const auto& report = found->second->report()) model::add_update_report(*report, status);
}

ArtifactFetcher::Instances NodeUpdates::instances() const {
  ArtifactFetcher::Instances instances;
  for (const auto& [instance, way] : ways_back(allocs_)) instances[instance] = way.version;
  for (const auto& [id, successor] : successors_) instances.try_emplace(instance_key(*successor));
  for (const std::string& instance : ahead_.instances()) instances.try_emplace(instance);
  return instances;
}

io::Task<void> NodeUpdates::sweep(double threshold) {
  co_await ahead_.expire();
  if (parts_.images != nullptr) co_await parts_.images->keep_ways_back(allocs_to_go_back_to(allocs_));

  const Result<> swept = co_await parts_.artifacts.collect(threshold);
  if (!swept.ok()) parts_.context.logger.warn("unused artifacts were not removed", {{"error", swept.error()}});
}

}  // namespace steppe::client
