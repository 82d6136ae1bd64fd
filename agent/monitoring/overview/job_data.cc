#include "agent/monitoring/overview/job_data.h"

#include <algorithm>
#include <format>
#include <map>
#include <set>

#include "agent/model/advice/command_line.h"
#include "agent/model/alloc_status.h"
#include "agent/model/update_kind.h"
#include "agent/server/backups/backup_rules.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/rows.h"
#include "agent/volumes/sets/data_loss.h"
#include "init/base/text.h"

namespace steppe::overview {
namespace {

using Pieces = std::vector<schema::HomeData>;

constexpr int kMaxDataRows = 8;
constexpr size_t kMaxNodesNamed = 3;

std::string ago(int64_t unix_ns, WallTime now) {
  const int64_t seconds = std::max<int64_t>(0, now.unix_ns - unix_ns) / std::nano::den;
  if (seconds < 120) return std::format("{} s ago", seconds);
  if (seconds < 7200) return std::format("{} min ago", seconds / 60);
  return seconds < 172'800 ? std::format("{} h ago", seconds / 3600) : std::format("{} days ago", seconds / 86'400);
}

void add_piece(Pieces& all, const schema::HomeData& piece) {
  if (std::ranges::none_of(all, std::bind_front(volumes::is_same_data, piece))) all.push_back(piece);
}

// What the job's present instances use of a set. A set may also have homes of other jobs.
struct Contents {
  std::map<std::string, Pieces> by_node;  // by its name
  std::vector<schema::Home> backed_up;  // those that want it
  Pieces left_out;  // of backups
  Pieces deleted;
  bool has_changes = false, is_lost = false;
};

Contents contents_of(const state::Snapshot& snapshot, const schema::Job& job, const volumes::DataSet& set) {
  Contents out;
  Pieces saved;
  for (const schema::Home& home : set.homes) {
    const schema::TaskGroup* group = model::find_group(job, home.task_group());
    const bool is_its =
        home.job_id() == job.id() && group != nullptr &&
        std::cmp_less(model::alloc_index(home.name()).value_or(0), std::max<int64_t>(group->count(), 1));
    if (!is_its && !home.job_id().empty()) continue;

    const bool wants_backups = volumes::wants_backups(snapshot, home);
    if (wants_backups) out.backed_up.push_back(home);
    out.is_lost = out.is_lost || volumes::has_lost_data(snapshot, home);

    Pieces pieces = volumes::data_at_stake(snapshot, home);
    for (const schema::HomeData& piece : is_its ? volumes::used_data(snapshot, home.copies(0), job, *group) : Pieces())
      add_piece(pieces, piece);
    for (const schema::HomeData& piece : pieces) {
      add_piece(out.by_node[home.copies(0).node_name()], piece);
      if (volumes::was_deleted(snapshot, home.namespace_(), home.copies(0), piece)) add_piece(out.deleted, piece);
      if (volumes::is_unchanged(piece)) continue;
      out.has_changes = true;
      add_piece(wants_backups && piece.kind() != model::kStickyDisk ? saved : out.left_out, piece);
    }
  }

  std::erase_if(out.left_out, [&](const schema::HomeData& piece) {
    return std::ranges::any_of(saved, std::bind_front(volumes::is_same_data, piece));
  });
  return out;
}

void describe_risk(const volumes::DataSet& set, const Contents& contents, const volumes::DataLoss& loss,
                   schema::OverviewData& out) {
  const std::optional<Duration> least = loss.least();
  if (!contents.has_changes) {
    out.set_loss(0);
    out.set_at_risk("nothing: the job has not changed it");
    return;
  }
  if (!least) {
    out.set_at_risk("everything: it has no usable standby copy or backup");
    return;
  }

  // A standby copy also has the volumes whose backups are off. Neither has a sticky disk.
  const bool by_copy = loss.by_failover == least;
  Pieces lacking = contents.left_out;
  if (by_copy) std::erase_if(lacking, [](const schema::HomeData& one) { return one.kind() != model::kStickyDisk; });

  std::string text = volumes::describe_loss(least);
  text += by_copy ? ", with the standby copy on node " + set.standby.node_name() : ", with the backup";
  if (lacking.empty()) out.set_loss(least->count());
  else text += "; all of " + volumes::describe_data(lacking);
  out.set_at_risk(text);
}

std::string fault_of(const schema::BackupRepository& row, WallTime now) {
  if (server::has_failed_restore(row, now)) return "its last restore has failed";
  if (!row.error().empty()) return "the last attempt has failed";
  if (!row.check_error().empty()) return "its check has failed";
  if (!row.trial().error().empty()) return "its last trial restore has failed";
  return row.latest().partial() ? "it is partial" : "";
}

schema::BackupRepository row_of(const state::Snapshot& snapshot, const volumes::DataSet& set,
                                const schema::Home& home) {
  if (auto latest = volumes::latest_repository(snapshot, home)) return *std::move(latest);

  std::string path = volumes::repository_of(home).path();
  for (const volumes::BackupPayload& payload : volumes::backup_payloads(snapshot, set)) {
    if (std::ranges::contains(payload.homes, home.name(), &schema::Home::name)) path = payload.repository().path();
  }

  schema::BackupRepository row = tables::kBackupRepositories.find_or_new(snapshot, path).row;
  // That backup, and so the earlier ones, lack this instance.
  if (row.has_latest() && row.restore().backup().time() <= row.latest().time()) row.clear_restore();
  row.clear_latest();
  return row;
}

// A saved state lacks the backups that were made with it or later. A restore of one shows that it exists and is usable.
bool adopt_restored_backup(schema::BackupRepository& row) {
  const schema::BackupRestore& restore = row.restore();
  const int64_t time = restore.backup().time();
  const bool is_own = restore.sources().empty() || restore.sources(0).path() == row.path();
  if (restore.status() != server::kRestoreComplete || !is_own || time <= row.latest().time()) return false;

  *row.mutable_latest() = restore.backup();
  if (!restore.left_out().empty()) row.mutable_latest()->set_partial(true);
  if (row.attempted_at() < time) row.clear_error();
  if (row.checked_at() < time) row.clear_check_error();
  if (row.trial().attempted_at() < time) row.clear_trial();
  return true;
}

// Of several repositories, the one that is furthest behind counts.
struct KnownBackups {
  int64_t made = INT64_MAX, restored = INT64_MAX;
  std::set<std::string> faults;
  bool is_by_restore = false, is_usable = true;
  bool is_outdated = false;  // A row is as in a restored state, so the target may have newer backups.
};

KnownBackups known_backups(const state::Snapshot& snapshot, const volumes::DataSet& set, const Contents& contents,
                           WallTime now) {
  KnownBackups known;
  for (const schema::Home& home : contents.backed_up) {
    schema::BackupRepository row = row_of(snapshot, set, home);
    if (adopt_restored_backup(row)) known.is_by_restore = true;
    known.made = std::min(known.made, row.latest().time());
    known.restored = std::min(known.restored, row.restored_at());
    if (!row.has_latest() || row.latest().partial() || !row.check_error().empty() || !row.trial().error().empty())
      known.is_usable = false;

    const uint64_t index = tables::kBackupRepositories.row_index(snapshot, row.path());
    const bool is_held = home.copies(0).status() == volumes::kUnconfirmed && server::backups_are_paused(snapshot);
    if (index != 0 && (index <= snapshot.restored_index() || is_held)) known.is_outdated = true;
    else known.faults.insert(fault_of(row, now));
  }
  return known;
}

std::string latest_text(const KnownBackups& known, WallTime now) {
  if (!known.is_outdated) return known.made == 0 ? "none" : "made " + ago(known.made, now);
  return known.made == 0 ? "not known since the cluster's restore" : "made " + ago(known.made, now) + " or later";
}

void describe_backup(const state::Snapshot& snapshot, const Contents& contents, const KnownBackups& known, WallTime now,
                     schema::OverviewData& out) {
  if (contents.backed_up.empty()) {
    out.set_backup(contents.has_changes ? "off for this data" : "not needed");
    return;
  }

  const int64_t made = known.made, restored = known.restored;
  std::set<std::string> notes = known.faults;
  if (!snapshot.item(tables::kBackupSettings, server::kBackupSettingsRow)) notes.insert("backups are not set up");
  else if (server::backups_are_paused(snapshot)) notes.insert("backups are paused");
  notes.erase("");

  std::vector<std::string> parts{latest_text(known, now)};
  if (made != 0) parts.push_back(restored == 0 ? "never restored" : "last restored " + ago(restored, now));
  parts.insert(parts.end(), notes.begin(), notes.end());
  out.set_backup(join(parts, "; "));
  out.set_backed_up_at(made);
  out.set_restored_at(restored);
}

std::string place_of(const volumes::DataSet& set, const Contents& contents) {
  std::vector<std::string> parts;
  parts.reserve(contents.by_node.size() + 1);
  for (const auto& [node, pieces] : contents.by_node)
    parts.push_back(std::format("{} on node {}", volumes::describe_data(pieces), node));

  if (!set.cause.empty()) parts.push_back(set.cause);
  else if (contents.is_lost) parts.emplace_back("it has lost its data");
  else if (!contents.deleted.empty()) parts.push_back("deleted: " + volumes::describe_data(contents.deleted));
  return join(parts, "; ");
}

// " on node a, b", or "" if the group has no allocation.
std::string nodes_of(const state::Snapshot& snapshot, const schema::Job& job, const std::string& group) {
  std::set<std::string> names;
  for (const state::AllocView& alloc :
       snapshot.allocs_by_job(job.namespace_(), job.id(), state::Incarnation::kCurrent)) {
    if (alloc.task_group() != group || alloc.desired_status() != state::DesiredStatus::kRun) continue;
    if (const auto node = snapshot.node(alloc.node_id())) names.emplace(node->name());
  }

  if (names.size() > kMaxNodesNamed) return std::format(" on {} nodes", names.size());
  return names.empty() ? "" : " on node " + join({names.begin(), names.end()}, ", ");
}

// A volume has a home once a node has reported it.
void add_untracked(const state::Snapshot& snapshot, const schema::Job& job,
                   const std::set<std::string>& groups_with_home, std::vector<schema::OverviewData>& all) {
  for (const schema::TaskGroup& group : job.task_groups()) {
    const auto add = [&](const std::set<std::string>& names, const std::string& where, const char* at_risk) {
      schema::OverviewData& one = all.emplace_back();
      one.set_name(group.name());
      one.set_place(join({names.begin(), names.end()}, " and ") + where);
      one.set_at_risk(at_risk);
      one.set_backup("none");
    };

    std::set<std::string> external, local;
    for (const auto& [name, volume] : group.volumes()) {
      if (volume.type() == "csi") external.insert("CSI volume " + volume.source());
    }
    for (const model::GroupData& data : model::group_data(group)) {
      if (data.writable && model::is_lasting(job, group, data)) local.emplace(trim(data.kind + " " + data.name));
    }

    if (!external.empty()) add(external, "", "unknown: it depends on the storage system");
    if (local.empty() || groups_with_home.contains(group.name())) continue;
    add(local, nodes_of(snapshot, job, group.name()),
        "unknown: no node has reported it as this job's. Shares have no copies and no backups");
  }
}

}  // namespace

void describe_job_data(const state::Snapshot& snapshot, const Unheard& unheard, const schema::Job& job, WallTime now,
                       schema::JobOverviewReply& out) {
  const std::vector<schema::Home> homes = volumes::homes_named(snapshot, job.namespace_(), job.id()).homes;
  std::vector<schema::OverviewData> all;
  for (const volumes::DataSet& set : volumes::data_sets(snapshot, homes)) {
    const Contents contents = contents_of(snapshot, job, set);
    if (contents.by_node.empty()) continue;

    schema::OverviewData& one = all.emplace_back();
    one.set_name(set.name);
    one.set_node_id(set.node_id());
    one.set_place(place_of(set, contents));
    if (unheard.has(snapshot, volumes::find_node(snapshot, set.node_id())))
      one.mutable_place()->append("; that node is out of contact");

    const KnownBackups known = known_backups(snapshot, set, contents, now);
    describe_backup(snapshot, contents, known, now, one);

    volumes::DataLoss loss = volumes::data_loss(snapshot, set, now);
    if (unheard.has(snapshot, volumes::find_node(snapshot, set.standby.node_id()))) loss.by_failover.reset();
    if (known.is_by_restore && known.is_usable) loss.by_restore = std::max(Duration(), now - WallTime{known.made});

    if (known.is_outdated && !loss.least())
      one.set_at_risk("unknown: see " + CommandLine("backup list").in(job.namespace_()).operand(job.id()).quoted());
    else describe_risk(set, contents, loss, one);
  }

  std::set<std::string> groups_with_home;
  for (const schema::Home& home : homes) {
    groups_with_home.insert(home.task_group());
    for (const schema::HomeUser& user : home.users()) {
      if (user.job_id() == job.id()) groups_with_home.insert(user.task_group());
    }
  }
  add_untracked(snapshot, job, groups_with_home, all);

  std::ranges::stable_sort(all, std::greater(),
                           [](const auto& one) { return one.has_loss() ? one.loss() : INT64_MAX; });
  for (schema::OverviewData& one : all) {
    if (out.data_size() < kMaxDataRows) *out.add_data() = std::move(one);
    else out.set_more_data(out.more_data() + 1);
  }
  out.set_has_backups(!server::repositories_named(snapshot, job.namespace_(), job.id()).empty());
}

}  // namespace steppe::overview
