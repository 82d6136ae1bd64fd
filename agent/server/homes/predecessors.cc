#include "agent/server/homes/predecessors.h"

#include <algorithm>
#include <vector>

#include "agent/model/group_data.h"
#include "agent/model/overlap/overlap.h"
#include "agent/model/update_kind.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/state/row_facts.h"

namespace steppe::server {
namespace {

using state::AllocView;

constexpr size_t kLongestLine = 256;

// Newest first.
std::vector<AllocView> replaced_line(const state::Snapshot& snapshot, const AllocView& alloc) {
  std::vector<AllocView> line;
  while (line.size() < kLongestLine) {
    const std::optional<AllocId> id = state::replaced_alloc(line.empty() ? alloc : line.back());
    const std::optional<AllocView> previous = id ? snapshot.alloc(*id) : std::nullopt;
    if (!previous) break;
    line.push_back(*previous);
  }
  return line;
}

// Newest first. The allocations of a system job share a name, and are one instance only on one node.
std::vector<AllocView> ended_namesakes(const state::Snapshot& snapshot, const AllocView& alloc) {
  const state::JobType type = alloc.job().type();
  const bool per_node = type == state::JobType::kSystem || type == state::JobType::kSysBatch;
  std::vector<AllocView> all = per_node ? snapshot.allocs_by_node(alloc.node_id())
                                        : snapshot.allocs_by_job(alloc.ns(), alloc.job_id(), state::Incarnation::kAny);

  const std::string name = alloc.name();
  std::erase_if(all, [&](const AllocView& other) {
    return !other.terminal() || other.create_index() >= alloc.create_index() || other.ns() != alloc.ns() ||
           other.job_id() != alloc.job_id() || other.name() != name;
  });
  std::ranges::sort(all, std::greater(), &AllocView::create_index);
  return all;
}

bool may_still_run(const state::Snapshot& snapshot, const AllocView& alloc) {
  if (alloc.client_terminal()) return false;
  const auto node = snapshot.node(alloc.node_id());
  return node && node->status() != state::NodeStatus::kDown && node->status() != state::NodeStatus::kDisconnected;
}

bool may_run_beside(const AllocView& older, const AllocView& successor) {
  const schema::Job job = older.job().decode();
  const schema::TaskGroup* group = model::find_group(job, older.task_group());
  if (group == nullptr) return false;

  const model::Overlap overlap = model::overlap_of(job, *group);
  return older.node_id() == successor.node_id() ? overlap.on_its_node : overlap.on_another_node;
}

}  // namespace

std::optional<AllocView> running_predecessor(const state::Snapshot& snapshot, const AllocView& alloc, Kinship kinship) {
  for (const AllocView& other : replaced_line(snapshot, alloc)) {
    if (may_still_run(snapshot, other) && !may_run_beside(other, alloc)) return other;
  }

  if (kinship == Kinship::kReplaced) return std::nullopt;
  for (const AllocView& other : ended_namesakes(snapshot, alloc)) {
    if (may_still_run(snapshot, other) && !may_run_beside(other, alloc)) return other;
  }
  return std::nullopt;
}

std::optional<AllocView> last_disk_holder(const state::Snapshot& snapshot, const AllocView& alloc) {
  const auto has_held = [](const AllocView& other) { return model::has_held_disk(other.decode(state::WithJob::kNo)); };
  for (const AllocView& other : replaced_line(snapshot, alloc)) {
    if (has_held(other)) return other;
  }

  // A canary, and a new run of a batch job, begin with an empty disk.
  const state::JobType type = alloc.job().type();
  if (alloc.canary() || type == state::JobType::kBatch || type == state::JobType::kSysBatch) return std::nullopt;
  for (const AllocView& other : ended_namesakes(snapshot, alloc)) {
    if (!other.canary() && other.job().create_index() == alloc.job().create_index() && has_held(other)) return other;
  }
  return std::nullopt;
}

}  // namespace steppe::server
