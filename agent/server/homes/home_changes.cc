#include "agent/server/homes/home_changes.h"

#include <algorithm>
#include <format>
#include <map>
#include <set>

#include "agent/model/advice/command_line.h"
#include "agent/model/alloc_status.h"
#include "agent/model/node_names/node_names.h"
#include "agent/model/update_kind.h"
#include "agent/scheduler/home_rule.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/keyring/members.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/home_users.h"
#include "agent/volumes/rows.h"
#include "agent/volumes/sets/backup_payload.h"
#include "agent/volumes/sets/data_set.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

using schema::HomeCopy;

template <class Predicate>
void erase_copies(schema::Home& home, Predicate unwanted) {
  auto& copies = *home.mutable_copies();
  copies.erase(std::remove_if(copies.begin(), copies.end(), unwanted), copies.end());
}

// After a restore only the node's word is left. It counts for the jobs that may run in the node's pool.
bool may_have_run_on(const state::Snapshot& snapshot, const state::NodeView& node, const schema::Home& home) {
  const auto job = snapshot.job(home.namespace_(), home.job_id());
  return !job || job->node_pool() == "all" || job->node_pool() == node.pool();
}

// A machine that has lost its identity but not its disk reports the same allocation under another node id.
bool is_same_disk(const state::Snapshot& snapshot, const HomeCopy& known, const HomeCopy& reported) {
  if (known.alloc_id().empty() || known.alloc_id() != reported.alloc_id()) return false;
  const auto node = volumes::find_node(snapshot, known.node_id());
  return !node || node->status() == state::NodeStatus::kDown;
}

// An allocation can outlast a later one: a failed canary, or the replacement for a node that has reconnected.
bool outlasts_newest(const state::Snapshot& snapshot, const schema::Home& home, const HomeCopy& copy) {
  const auto own = volumes::find_alloc(snapshot, copy.alloc_id());
  const auto later = volumes::find_alloc(snapshot, home.copies(0).alloc_id());
  return !copy.released() && own && later && later->terminal() && !own->terminal() &&
         own->client_status() == state::ClientStatus::kRunning;
}

// After a restore, the node with the newest copy may be absent. The instance must wait for it all the same.
void expect_newer_copy(const state::Snapshot& snapshot, schema::Home& home, HomeCopy older) {
  if (older.newer_on() == older.node_id() || !volumes::find_node(snapshot, older.newer_on())) return;

  older.set_moved_to(older.newer_on());
  for (schema::HomeData& data : *older.mutable_data()) data.set_moved_to(older.newer_on());
  volumes::follow_move(snapshot, home, older);
  volumes::copy_on(home, older.newer_on())->clear_moved_from();  // A start has made that copy, and not a move.
}

// After a restore, the row may not know that the volumes of a copy have moved, and that copy's node may be lost.
void note_forgotten_moves(schema::Home& home, const HomeCopy& target) {
  for (const schema::HomeOrigin& origin : target.moved_from()) {
    HomeCopy* source = volumes::copy_on(home, origin.node_id());
    if (source == nullptr || source->revision() >= origin.revision() || !source->moved_to().empty()) continue;

    bool all_moved = true;
    for (schema::HomeData& data : *source->mutable_data()) {
      const auto is_there = [&](const auto& one) { return one.kind() == data.kind() && one.name() == data.name(); };
      const bool is_volume = data.kind() == model::kNamedVolume || !data.volume_id().empty() || data.path().empty();
      if (is_volume && std::ranges::any_of(target.data(), is_there)) data.set_moved_to(target.node_id());
      else all_moved = all_moved && data.kind() == model::kStickyDisk;
    }
    source->set_moved_to(target.node_id());
    source->set_released(all_moved);
    source->set_revision(origin.revision());  // The node's record from before the move must not undo this.
  }
}

Result<> check_not_moved(const state::Snapshot& snapshot, std::string_view space, const HomeCopy& copy) {
  for (const schema::HomeData& data : copy.data()) {
    const auto node = volumes::find_node(snapshot, data.moved_to());
    if (!node) continue;
    return {Code::kInvalid, std::format("{} {} was moved from node {} to node {}: {} takes it back. To use the copy "
                                        "that the move left, delete the newer ones and run {}",
                                        data.kind(), data.name(), copy.node_name(), node->name(),
                                        CommandLine("volume move").in(space).quoted(),
                                        CommandLine("volume move -cancel").in(space).quoted())};
  }
  return {};
}

bool has_only_disk(const HomeCopy& copy) {
  return std::ranges::all_of(copy.data(), [](const auto& data) { return data.kind() == model::kStickyDisk; });
}

model::NamedNode as_named_node(const state::NodeView& node) {
  return {node.id().text(), std::string(node.name()), node.status() == state::NodeStatus::kDown, node.create_index()};
}

model::NodeWord node_word(const state::Snapshot& snapshot, std::string_view text) {
  model::NodeWord word{.text = text, .min_id_prefix = 4};
  for (const server::StoredMember& member : server::present_members(snapshot)) {
    if (member.row.name() == text && !member.row.node_ids().empty())
      word.member_nodes.insert(*member.row.node_ids().rbegin());
  }
  return word;
}

// Chooses among the nodes with a copy. A copy keeps the name of a node that has been removed or renamed.
Result<std::string> named_node(const state::Snapshot& snapshot, const std::vector<schema::Home>& homes,
                               const schema::HomeChangeRequest& request) {
  std::vector<model::NamedNode> nodes;
  std::set<std::string> all;
  for (const schema::Home& home : homes) {
    for (const HomeCopy& copy : home.copies()) {
      all.insert(std::format("{} ({:.8})", copy.node_name(), copy.node_id()));
      nodes.push_back({.id = copy.node_id(), .name = copy.node_name(), .down = true});
      if (const auto node = volumes::find_node(snapshot, copy.node_id())) nodes.push_back(as_named_node(*node));
    }
  }

  const std::vector<std::string> ids = model::resolve_node(nodes, node_word(snapshot, request.node()));
  if (ids.size() == 1) return *ids.begin();

  return Error(Code::kInvalid,
               std::format("\"{}\" names {} of the nodes with data of job {}: choose one of {}", request.node(),
                           ids.empty() ? "none" : "several", request.job_id(), join({all.begin(), all.end()}, ", ")));
}

// Whoever types a name means the node that has it now, and not a former one.
Result<> check_no_namesake(const state::Snapshot& snapshot, const std::string& node_id, const std::string& word) {
  const auto chosen = volumes::find_node(snapshot, node_id);
  if (!chosen || node_id.starts_with(word)) return {};

  std::vector<model::NamedNode> nodes;
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    if (node.name() == word) nodes.push_back(as_named_node(node));
    return true;
  });
  const std::vector<std::string> meant = model::resolve_node(nodes, node_word(snapshot, word));
  if (meant.empty() || std::ranges::contains(meant, node_id)) return {};

  return {Code::kInvalid, std::format("node {} ({:.8}) has no data of this job. The copy is on an earlier node of that "
                                      "name, which is {}: give its ID, {:.8}, to keep that one",
                                      word, meant.front(), state::text(chosen->status()), node_id)};
}

bool is_faulty(const schema::HomeData& data) { return !data.fault().empty(); }

const schema::HomeData* reported_data(const schema::HomeReportRequest& request, const schema::HomeData& data) {
  const auto& reported = request.homes(0).copies(0).data();
  const auto found = std::ranges::find_if(
      reported, [&](const auto& one) { return one.kind() == data.kind() && one.name() == data.name(); });
  return found == reported.end() ? nullptr : &*found;
}

// Whether the claimant starts on another node than the newest copy's, and lacks data of that copy.
bool starts_without_data(const state::Snapshot& snapshot, const schema::Home& home,
                         const schema::HomeReportRequest& request) {
  if (home.copies().empty() || home.copies(0).node_id() == request.node_id()) return false;
  const HomeCopy& newest = home.copies(0);
  if (newest.released() && (newest.accepted() || !newest.moved_to().empty())) return false;

  const auto is_left = [&](const schema::HomeData& data) {
    return data.moved_to() != request.node_id() && !volumes::is_unchanged(data);
  };
  if (std::ranges::none_of(volumes::data_at_stake(snapshot, home), is_left)) return false;

  // Files on the new node count as a restore if the owner has released the old copy.
  const auto lacks_files = [](const auto& data) { return data.kind() != model::kStickyDisk && !data.held_files(); };
  if (request.checks_data() ? std::ranges::any_of(request.homes(0).copies(0).data(), lacks_files) : request.blank())
    return true;
  const HomeCopy* own = volumes::copy_on(home, request.node_id());
  return !newest.released() && (own != nullptr || !volumes::find_node(snapshot, newest.node_id()));
}

// The node takes the path as it finds it at the next start.
void forget_faults(HomeCopy& copy) {
  for (schema::HomeData& data : *copy.mutable_data()) {
    if (!is_faulty(data)) continue;
    data.clear_fault();
    data.clear_held_files();
    data.clear_mount_point();
    data.clear_file_system();
    data.clear_inode();
    data.clear_digest();
    data.clear_changed();
  }
}

// A new revision makes the choice outlast the node's own record.
void take_as_it_is(const state::Snapshot& snapshot, schema::Home& home, const std::string& node_id) {
  volumes::make_newest(home, node_id, snapshot.index());
  home.mutable_copies(0)->clear_emptied();
  home.clear_differing_nodes();
}

// Returns whether there was a loss.
bool accept_loss(const state::Snapshot& snapshot, schema::Home& home) {
  const volumes::Loss loss = volumes::loss_of(snapshot, home);
  const HomeCopy* held_back = scheduler::held_back_copy(snapshot, home);
  if (held_back != nullptr || loss == volumes::Loss::kStartedEmpty) {
    const std::string node_id = (held_back != nullptr ? *held_back : home.copies(0)).node_id();
    take_as_it_is(snapshot, home, node_id);
    forget_faults(*home.mutable_copies(0));
    return true;
  }

  if (loss == volumes::Loss::kNone) return false;
  home.mutable_copies(0)->set_released(true);
  home.mutable_copies(0)->set_accepted(true);
  return true;
}

Result<std::vector<schema::Home>> accept_losses(const state::Snapshot& snapshot, std::vector<schema::Home> homes,
                                                const schema::HomeChangeRequest& request) {
  if (!request.node().empty()) return Error(Code::kInvalid, R"("accept" takes no Node: it applies to what is lost)");

  std::vector<schema::Home> accepted;
  for (schema::Home& home : homes) {
    if (accept_loss(snapshot, home)) accepted.push_back(std::move(home));
  }
  if (!accepted.empty()) return accepted;
  return Error(Code::kInvalid, std::format("job {} has lost no data. To start it without a node that is down, run "
                                           "{} first",
                                           request.job_id(),
                                           CommandLine("job home release")
                                               .in(homes.front().namespace_())
                                               .operand(request.job_id())
                                               .placeholder("NODE")
                                               .quoted()));
}

// Whoever gives up the last other copy has chosen the newest.
void release_copy(const state::Snapshot& snapshot, schema::Home& home, const std::string& node_id) {
  HomeCopy& copy = *volumes::copy_on(home, node_id);
  const bool was_released = copy.released();
  copy.set_released(true);

  const HomeCopy& newest = home.copies(0);
  const bool is_chosen = !newest.released() && std::ranges::count(home.copies(), false, &HomeCopy::released) == 1;
  if (!was_released && is_chosen && newest.emptied()) take_as_it_is(snapshot, home, std::string(newest.node_id()));
}

void add_rest_of_sets(const state::Snapshot& snapshot, std::vector<schema::Home>& homes) {
  std::set<std::string> keys;
  for (const schema::Home& home : homes) keys.insert(volumes::home_key(home));

  for (const volumes::DataSet& set : volumes::data_sets(snapshot, homes)) {
    for (const schema::Home& member : set.homes) {
      if (keys.insert(volumes::home_key(member)).second) homes.push_back(member);
    }
  }
}

std::optional<schema::Home> arrived_home(const state::Snapshot& snapshot, const std::string& node_id,
                                         const schema::Home& record, const std::set<std::string>& recorded) {
  if (!record.job_id().empty() || record.copies(0).data().empty()) return std::nullopt;

  for (schema::Home& home : volumes::namesakes_on(snapshot, node_id, record, record.copies(0).data(0))) {
    const HomeCopy& newest = home.copies(0);
    if (newest.node_id() == node_id && !newest.released() && !recorded.contains(volumes::home_key(home)) &&
        !snapshot.job(home.namespace_(), home.job_id()))
      return std::move(home);
  }
  return std::nullopt;
}

// Without its home, a job that is run again would start empty. A system job's volume ends with its node.
bool awaits_restore(const state::Snapshot& snapshot, const schema::Home& home) {
  if (home.copies(0).released() || volumes::is_of_every_node(home)) return false;
  if (volumes::data_to_save(snapshot, home).empty()) return false;

  const volumes::DataSet set = volumes::data_set(snapshot, volumes::home_key(home));
  return (home.job_id().empty() && set.standby.has_moment()) || volumes::latest_repository(snapshot, home).has_value();
}

}  // namespace

schema::Home merge_record(const state::Snapshot& snapshot, const state::NodeView& node, const schema::Home& record) {
  const std::string node_id = node.id().text();
  schema::Home home = tables::kHomes.find(snapshot, volumes::home_key(record)).value_or(record_for(record, "none"));
  HomeCopy reported = record.copies(0);
  reported.set_node_id(node_id);
  reported.set_node_name(std::string(node.name()));
  reported.clear_status();
  for (const schema::HomeUser& user : record.users()) volumes::add_user(home, user);

  HomeCopy* own = volumes::copy_on(home, node_id);
  if (reported.data().empty()) {
    if (own != nullptr && own->revision() <= reported.revision())
      erase_copies(home, [&](const HomeCopy& copy) { return copy.node_id() == node_id; });
    return home;
  }
  // A record that no start has given a revision is only a question.
  if (reported.revision() == 0 || (own == nullptr && !may_have_run_on(snapshot, node, home))) return home;

  if (own == nullptr) {
    erase_copies(home, [&](const HomeCopy& copy) { return is_same_disk(snapshot, copy, reported); });
    own = home.add_copies();
  }
  const bool knew_of_newer = own->revision() >= reported.revision() && !own->newer_on().empty();
  if (reported.revision() == own->revision()) {
    if (knew_of_newer) reported.set_newer_on(own->newer_on());
    reported.set_released(reported.released() || own->released());
    reported.set_accepted(reported.accepted() || own->accepted());
    *own = reported;
  } else if (reported.revision() > own->revision()) {
    *own = reported;
    if (!reported.moved_to().empty()) volumes::follow_move(snapshot, home, reported);
  }

  note_forgotten_moves(home, reported);
  volumes::sort_copies(home);
  if (!knew_of_newer && home.copies(0).node_id() == node_id) expect_newer_copy(snapshot, home, home.copies(0));
  if (outlasts_newest(snapshot, home, *volumes::copy_on(home, node_id))) volumes::make_newest(home, node_id);
  return home;
}

bool adopt_arrived_homes(const state::Snapshot& snapshot, const std::string& node_id,
                         std::vector<schema::Home>& records) {
  std::set<std::string> recorded;
  for (const schema::Home& record : records) recorded.insert(volumes::home_key(record));

  std::map<std::string, schema::Home> adopted;
  for (schema::Home& record : records) {
    const std::optional<schema::Home> home = arrived_home(snapshot, node_id, record, recorded);
    if (!home) continue;

    schema::Home& its = adopted.try_emplace(volumes::home_key(*home), record_for(*home, node_id)).first->second;
    volumes::put_data(*its.mutable_copies(0), record.copies(0).data(0));
    for (const schema::HomeUser& user : record.users()) volumes::add_user(its, user);
    record.mutable_copies(0)->clear_data();
  }

  for (auto& [key, record] : adopted) records.push_back(std::move(record));
  return !adopted.empty();
}

void note_visits(const state::Snapshot& snapshot, schema::Home& merged, WallTime now) {
  const auto stored = tables::kHomes.find(snapshot, volumes::home_key(merged));
  if (!stored || merged.copies().empty()) return;

  const HomeCopy* before = volumes::copy_on(*stored, merged.copies(0).node_id());
  if (before != nullptr && merged.copies(0).visits() > before->visits()) merged.set_visited_at(now.unix_ns);
}

schema::Home record_for(const schema::Home& home, const std::string& node_id) {
  schema::Home record = home;
  record.clear_differing_nodes();
  record.clear_visited_at();
  record.clear_wants_backups();
  record.clear_wants_copy();
  record.clear_stays_together();
  erase_copies(record, [&](const HomeCopy& copy) { return copy.node_id() != node_id; });
  return record;
}

bool content_differs(const schema::Home& home, const schema::HomeReportRequest& request) {
  if (home.copies().empty() || home.copies(0).node_id() == request.node_id()) return false;

  return std::ranges::any_of(home.copies(0).data(), [&](const schema::HomeData& data) {
    const schema::HomeData* found = reported_data(request, data);
    return found != nullptr && volumes::is_unchanged(data) && !volumes::has_same_content(*found, home.copies(0));
  });
}

bool mark_missing_data(schema::Home& home, const schema::HomeReportRequest& request) {
  HomeCopy* own = volumes::copy_on(home, request.node_id());
  const uint64_t recorded = request.homes(0).copies(0).revision();
  if (!request.checks_data() || own == nullptr || own->released() || recorded >= own->revision()) return false;

  bool any = false;
  for (schema::HomeData& data : *own->mutable_data()) {
    const schema::HomeData* found = reported_data(request, data);
    if (found == nullptr || found->held_files() || found->mount_point().empty()) continue;

    const bool same_volume = data.volume_id().empty() || data.volume_id() == found->volume_id();
    if (!is_faulty(data) && (recorded != 0 || !data.held_files() || !same_volume)) continue;
    if (!is_faulty(data)) data.set_fault(volumes::kPathEmpty);
    any = true;
  }
  return any;
}

void grant_claim(const state::Snapshot& snapshot, schema::Home& home, const state::AllocView& claimant,
                 const schema::HomeReportRequest& request) {
  const HomeCopy& reported = request.homes(0).copies(0);
  const bool without_data = starts_without_data(snapshot, home, request);
  if (request.disk_arrived() && !home.copies().empty() && home.copies(0).node_id() != request.node_id() &&
      has_only_disk(home.copies(0))) {
    home.mutable_copies(0)->set_released(true);
  }

  HomeCopy* own = volumes::copy_on(home, request.node_id());
  if (own == nullptr) own = home.add_copies();
  const bool first_start = own->alloc_id() != request.claimant();
  const bool had_files = !own->alloc_id().empty() && !own->released() && !has_only_disk(*own);
  if (first_start && (own != &home.copies(0) || own->released())) {
    own->set_emptied(without_data);
    own->clear_restored();
  }
  if (first_start && had_files && request.blank() && reported.revision() == 0) own->set_emptied(true);
  home.clear_differing_nodes();

  own->set_node_id(request.node_id());
  own->set_node_name(reported.node_name());
  own->set_alloc_id(request.claimant());
  for (schema::HomeData data : reported.data()) {
    // A node that has lost its record takes what the instance has written for the original content.
    if (had_files && reported.revision() == 0) data.clear_digest();
    volumes::put_data(*own, data);
  }
  if (first_start) volumes::make_newest(home, request.node_id(), claimant.create_index());
}

// With a fault and without a mount point, the node takes the servers' word for it.
void await_restore(schema::Home& home) {
  for (schema::HomeData& data : *home.mutable_copies(0)->mutable_data()) {
    if (data.kind() == model::kStickyDisk) continue;
    data.set_fault(volumes::kPathEmpty);
    data.clear_mount_point();
  }
}

bool wants_disk(const state::Snapshot& snapshot, const schema::CollectedDisk& disk) {
  const auto view = snapshot.job(disk.namespace_(), disk.job_id());
  if (!view || view->stop() || view->create_index() != disk.job_create_index()) return false;

  const schema::Job job = view->decode();
  const schema::TaskGroup* group = model::find_group(job, disk.task_group());
  return group != nullptr && model::has_sticky_disk(*group) &&
         std::cmp_less(model::alloc_index(disk.name()).value_or(0), std::max<int64_t>(group->count(), 1));
}

Result<std::vector<schema::Home>> owners_choice(const state::Snapshot& snapshot, std::string_view space,
                                                const schema::HomeChangeRequest& request) {
  const bool keeps = request.action() == "keep", accepts = request.action() == "accept";
  if (!keeps && !accepts && request.action() != "release")
    return Error(Code::kInvalid, R"(Action must be "release", "keep" or "accept")");

  std::vector<schema::Home> homes = volumes::homes_named(snapshot, space, request.job_id()).homes;
  std::erase_if(homes, [&](const schema::Home& home) { return !volumes::is_named_instance(home, request.instance()); });
  if (homes.empty()) {
    return Error(Code::kNotFound, std::format("no node has data of job {}{}{}", request.job_id(),
                                              request.instance().empty() ? "" : ", instance ", request.instance()));
  }

  for (const volumes::DataSet& set : volumes::data_sets(snapshot, homes)) {
    if (!set.allows(volumes::DataAction::kChoose))
      return Error(Code::kInvalid, std::format("{} cannot be changed now: {}", set.name, set.cause));
  }
  if (accepts) return accept_losses(snapshot, std::move(homes), request);

  STEPPE_TRY(const std::string node_id, named_node(snapshot, homes, request));
  if (keeps) add_rest_of_sets(snapshot, homes);
  std::erase_if(homes, [&](const schema::Home& home) { return volumes::copy_on(home, node_id) == nullptr; });
  if (keeps && !volumes::find_node(snapshot, node_id))
    return Error(Code::kInvalid, std::format("node {} was removed: keep the copy of another node", request.node()));
  if (keeps) STEPPE_TRY_VOID(check_no_namesake(snapshot, node_id, request.node()));

  for (schema::Home& home : homes) {
    if (!keeps) {
      release_copy(snapshot, home, node_id);
      continue;
    }
    STEPPE_TRY_VOID(check_not_moved(snapshot, space, *volumes::copy_on(home, node_id)));
    for (HomeCopy& copy : *home.mutable_copies()) copy.set_released(true);
    take_as_it_is(snapshot, home, node_id);
  }
  return homes;
}

void drop_removed_nodes(const state::Snapshot& snapshot, schema::Home& home) {
  const auto is_removed = [&](const HomeCopy& copy) { return !volumes::find_node(snapshot, copy.node_id()); };
  const bool ends = std::ranges::all_of(home.copies(), is_removed) && !snapshot.job(home.namespace_(), home.job_id()) &&
                    !awaits_restore(snapshot, home);
  const std::string kept = ends ? "" : home.copies(0).node_id();
  erase_copies(home, [&](const HomeCopy& copy) { return is_removed(copy) && copy.node_id() != kept; });
}

std::vector<schema::ItemWrite> writes_for(const state::Snapshot& snapshot, schema::Home home) {
  volumes::note_owners_word(snapshot, home);
  std::vector<schema::ItemWrite> writes = volumes::home_writes(snapshot, home);
  if (writes.empty()) return writes;

  const std::string prefix = volumes::key_of({home.namespace_(), home.job_id(), home.name(), ""});
  for (const auto& claim : tables::kStickyClaims.list(snapshot, prefix)) {
    const auto volume = tables::kHostVolumes.find(snapshot, claim.volume_id());
    const HomeCopy* copy = volume ? volumes::copy_on(home, volume->node_id()) : nullptr;
    if (copy == nullptr || copy == volumes::home_copy(snapshot, home)) continue;
    writes.push_back(tables::kStickyClaims.erase(volumes::sticky_key(claim)));
  }
  return writes;
}

}  // namespace steppe::server
