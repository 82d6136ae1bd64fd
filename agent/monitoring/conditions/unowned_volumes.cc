#include "agent/monitoring/conditions/unowned_volumes.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/monitoring/conditions/backup_conditions.h"
#include "agent/monitoring/conditions/home_conditions.h"
#include "agent/monitoring/conditions/recovery_advice.h"
#include "agent/monitoring/conditions/standby_conditions.h"
#include "agent/monitoring/conditions/steps.h"
#include "agent/state/edge/edge_nodes.h"
#include "agent/volumes/home_users.h"
#include "agent/volumes/rows.h"

namespace steppe::conditions {
namespace {

void examine_volume_loss(const state::Snapshot& snapshot, const schema::Home& home, Findings& out) {
  const volumes::Loss loss = volumes::loss_of(snapshot, home);
  if (loss == volumes::Loss::kNone) return;

  const schema::HomeCopy& copy = home.copies(0);
  const schema::HomeData& data = copy.data(0);
  const std::string word = volumes::word_for(snapshot, home);
  const Advice accept = steps::accept_loss({home.namespace_(), word}, home.name());
  Advice restore = how_to_recover(snapshot, home).value_or("restore the files (see Lost volumes in the manual)");

  if (loss != volumes::Loss::kMissing) {
    const char* what = loss == volumes::Loss::kNodeRemoved ? "that node was removed" : "it was given up there";
    out.add(kDataLost, home.name(),
            {std::format("the {} {} of node {} is lost: {}", data.kind(), data.name(), copy.node_name(), what),
             restore + ", or go on without it: " + accept});
    return;
  }

  if (data.fault() == volumes::kOtherFileSystem) restore = "mount that file system, and its tasks start by themselves";
  out.add(kDataMissing, home.name(),
          {std::format("no task starts on the {} {} on node {}, which {}", data.kind(), data.name(), copy.node_name(),
                       describe_fault(data)),
           restore + ". To go on with what it holds now, run " + accept});
}

// A nightly job has no run that waits until its hour, and the owner can act before that.
void examine_volume_node(const state::Snapshot& snapshot, const schema::Home& home, Findings& out) {
  const schema::HomeCopy& copy = home.copies(0);
  const auto node = volumes::find_node(snapshot, copy.node_id());
  if (!node || node->status() != state::NodeStatus::kDown || state::is_edge(*node)) return;
  if (volumes::is_of_every_node(home) || volumes::has_lost_data(snapshot, home)) return;
  if (!volumes::is_managed_volume(copy.data(0))) return;

  const auto runs_again = [](const volumes::GroupOfJob& user) {
    return !user.job.stop() && (user.job.has_periodic() || user.job.has_parameterized_job());
  };
  if (std::ranges::none_of(volumes::groups_using(snapshot, home), runs_again)) return;

  Advice step = "bring that node back";
  if (const std::optional<Advice> recovery = how_to_recover(snapshot, home)) step += ", or " + *recovery;
  out.add(kWaitsForHome, home.name(),
          {std::format("the next run of its job needs the {} {} on node {}, which is down", copy.data(0).kind(),
                       copy.data(0).name(), copy.node_name()),
           step});
}

// The node that a failover or restore has left may have returned.
void examine_volume_split(const state::Snapshot& snapshot, const schema::Home& home, Findings& out) {
  const schema::HomeCopy& newest = home.copies(0);
  for (const schema::HomeCopy& older : home.copies()) {
    const auto node = volumes::find_node(snapshot, older.node_id());
    if (&older == &newest || older.released() || !older.moved_to().empty() || !node) continue;

    const std::string word = volumes::word_for(snapshot, home);
    const auto keep = [&](const schema::HomeCopy& copy) {
      return steps::keep_copy({{home.namespace_(), word}, home.name(), copy.node_id().substr(0, 8)});
    };
    out.add(kDataSplit, home.name(),
            {std::format("{} is used on node {}, and its files on node {} may be newer", volumes::owner_of(home),
                         newest.node_name(), older.node_name()),
             "choose one copy: " + keep(older) + " goes back, and " + keep(newest) + " stays. Neither deletes files"});
  }
}

}  // namespace

Findings examine_volume(const state::Snapshot& snapshot, const Subject& subject, WallTime now) {
  Findings out{subject, title_in(subject.space, subject.id)};
  examine_standbys(snapshot, now, out);
  examine_data_backups(snapshot, now, out);

  std::set<std::string> jobs;
  for (const schema::Home& home : volumes::homes_of_job(snapshot, subject.space, subject.id)) {
    if (volumes::data_to_save(snapshot, home).empty()) continue;
    examine_volume_loss(snapshot, home, out);
    examine_volume_node(snapshot, home, out);
    examine_volume_split(snapshot, home, out);
    for (const volumes::GroupOfJob& user : volumes::groups_using(snapshot, home)) jobs.insert(user.job.id());
  }

  for (auto& [id, finding] : out.found) finding.condition.mutable_used_by()->Assign(jobs.begin(), jobs.end());
  return out;
}

}  // namespace steppe::conditions
