#include "agent/monitoring/secrets/held_values.h"

#include <algorithm>
#include <ranges>

#include "agent/acl/reads/task_reads.h"
#include "agent/compose/variable_plan.h"
#include "agent/model/secret_references.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/alloc.pb.h"
#include "agent/server/tenancy/item_times.h"
#include "agent/server/tenancy/variable_rules.h"

namespace steppe::secrets {
namespace {

// A program that reads its file again needs no notice. But an environment is set once, and a Compose project's
// container keeps the file that was bound at its start.
bool reaches_task(const schema::Template& file, const schema::Job& job) {
  if (file.once()) return false;
  if (file.change_mode() == "restart") return true;
  return !file.envvars() && !job_settings::kCompose.of(job).is_on();
}

std::set<std::string> items_of_block(const schema::Task& task, const std::string& block) {
  std::set<std::string> items;
  for (const model::SecretReference& reference : model::secret_references(task)) {
    if (reference.name == "secret." + block) return {};
    if (const std::string_view item = reference.item_of(block); !item.empty()) items.emplace(item);
  }
  return items;
}

void add_held_reads(const schema::Job& job, const schema::TaskGroup& group, const schema::Task& task,
                    std::vector<HeldRead>& out) {
  if (task.secrets().empty() && task.templates().empty()) return;

  schema::Task bare = task;
  bare.clear_secrets();
  bare.clear_templates();

  for (const schema::Secret& block : task.secrets()) {
    schema::Task part = bare;
    *part.add_secrets() = block;
    for (const endpoint::Right& read : rights::reads_of(job, group, part))
      out.push_back({group.name(), task.name(), read.space, read.name, items_of_block(task, block.name())});
  }

  for (const schema::Template& file : task.templates()) {
    if (reaches_task(file, job)) continue;

    schema::Task part = bare;
    *part.add_templates() = file;
    const bool is_project = job_settings::kCompose.of(job).is_on();
    const compose::ItemNames items = is_project ? compose::items_read_by(file.embedded_tmpl()) : compose::ItemNames();
    for (const endpoint::Right& read : rights::reads_of(job, group, part)) {
      // A template can name a variable in a branch that never runs, and must not so learn of another namespace.
      if (read.kind == endpoint::Right::Kind::kVariable && read.space == job.namespace_())
        out.push_back({group.name(), task.name(), read.space, read.name, items});
    }
  }
}

// A task reads its variables before its artifacts and its image are downloaded. A node's clock may be ahead, but the
// servers have heard of the start by the allocation's last change.
int64_t time_of_reading(const schema::Allocation& alloc, const schema::TaskState& task) {
  int64_t time = std::min(task.started_at(), alloc.modify_time());
  auto event = std::ranges::find(task.events().rbegin(), task.events().rend(), "Started", &schema::TaskEvent::type);
  if (event == task.events().rend()) return time;

  for (++event; event != task.events().rend(); ++event) {
    if (event->type() != "Driver" && event->type() != "Downloading Artifacts") break;
    time = std::min(time, event->time());
  }
  return time;
}

bool has_changed_since(const schema::VariableRecord& record, const HeldRead& read, int64_t time) {
  if (read.items.empty()) return server::latest_item_time(record) > time;
  return std::ranges::any_of(read.items, [&](const auto& item) { return server::item_time(record, item) > time; });
}

}  // namespace

const std::vector<HeldRead>& HeldValues::reads_of(const state::AllocView& alloc) {
  const state::JobSpecView version = alloc.job();
  const auto [found, is_new] = by_version_.try_emplace(version.identity());
  const bool is_batch = version.type() == state::JobType::kBatch || version.type() == state::JobType::kSysBatch;
  // Both the provider's name and that of the template function have this word.
  if (!is_new || is_batch || !version.encoded().contains("nomad")) return found->second;

  const schema::Job job = version.decode();
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Task& task : group.tasks()) add_held_reads(job, group, task, found->second);
  }
  return found->second;
}

uint64_t HeldValues::written_at(const state::AllocView& alloc) {
  uint64_t index = 0;
  for (const HeldRead& read : reads_of(alloc)) {
    if (read.group != alloc.task_group()) continue;
    if (const auto row = server::find_variable(snapshot_, read.space, read.path))
      index = std::max(index, row->item.modify_index());
  }
  return index;
}

std::vector<OldValue> HeldValues::outdated_in(const state::AllocView& alloc) {
  // An allocation that was made after the last write has read it, whatever the clocks say.
  if (alloc.terminal() || written_at(alloc) < alloc.create_index()) return {};

  std::vector<OldValue> out;
  const schema::Allocation decoded = alloc.decode(state::WithJob::kNo);
  for (const HeldRead& read : reads_of(alloc)) {
    const auto task = decoded.task_states().find(read.task);
    if (read.group != alloc.task_group() || task == decoded.task_states().end()) continue;
    const auto row = server::find_variable(snapshot_, read.space, read.path);
    if (!row || task->second.state() != "running") continue;

    if (has_changed_since(row->record(), read, time_of_reading(decoded, task->second)))
      out.push_back({read.task, read.space, read.path});
  }
  return out;
}

std::set<std::string> HeldValues::variables() const {
  std::set<std::string> ids;
  for (const HeldRead& read : by_version_ | std::views::values | std::views::join)
    ids.insert(server::variable_id(read.space, read.path));
  return ids;
}

}  // namespace steppe::secrets
