#include "agent/server/standby/failover.h"

#include <algorithm>
#include <format>
#include <ranges>
#include <set>

#include "agent/model/advice/command_line.h"
#include "agent/scheduler/leaving/leaving.h"
#include "agent/schema/node.pb.h"
#include "agent/server/core/eval_writes.h"
#include "agent/server/homes/home_changes.h"
#include "agent/server/standby/standby_rules.h"
#include "agent/server/volumes/move_link.h"
#include "agent/server/volumes/move_targets.h"
#include "agent/server/volumes/move_writes.h"
#include "agent/server/volumes/volume_endpoint.h"
#include "agent/state/tables/item_index.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/moves.h"
#include "agent/volumes/rows.h"
#include "agent/volumes/together_homes.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

using endpoint::Outcome;

Error waits_for(const std::string& what) { return {Code::kUnavailable, "it waits for " + what}; }

volumes::DataSet set_of(const state::Snapshot& snapshot, const schema::InstanceName& instance) {
  return volumes::data_set(snapshot, volumes::instance_key(instance));
}

bool may_overlap(const state::Snapshot& snapshot, const schema::InstanceName& instance,
                 const schema::Failover& failover) {
  return failover.automatic() && set_of(snapshot, instance).policy.overlaps;
}

// Returns the set's own allocations, and the others that mount its data on the node that gets the copy, or on one that it
// leaves. A system job's stay where they are unless their files are replaced.
std::vector<state::AllocView> allocs_in_failover(const state::Snapshot& snapshot, const volumes::DataSet& set,
                                                 const std::string& node_id) {
  std::set<std::string> nodes{node_id};
  for (const schema::Home& home : set.homes) {
    for (const schema::HomeCopy& copy : home.copies() | std::views::take(2)) nodes.insert(copy.node_id());
  }

  std::vector<state::AllocView> allocs = allocs_of(snapshot, set);
  for (const std::string& id : node_id.empty() ? std::set<std::string>() : nodes) {
    for (const state::AllocView& alloc : volumes::visitors_of(snapshot, set, id, volumes::Access::kAny)) {
      const bool follows =
          alloc.job().type() == state::JobType::kService || alloc.job().type() == state::JobType::kBatch;
      // A service with a home of its own there has a volume of the same name, and not this one.
      const auto home = volumes::find_home(snapshot, alloc);
      if ((follows || id == node_id) && (!home || volumes::data_at_stake(snapshot, *home).empty()))
        allocs.push_back(alloc);
    }
  }
  return allocs;
}

// The scheduler replaces them, as after `alloc stop`. Without `node_id`, only the set's own are meant.
StandbyLink::Done replace_meant(const StandbyLink& link, std::string node_id,
                                std::function<bool(const state::AllocView&)> is_meant) {
  const state::Snapshot snapshot = link.context.core.store.snapshot();
  std::vector<state::AllocView> allocs = allocs_in_failover(snapshot, set_of(snapshot, link.instance), node_id);
  std::erase_if(allocs, [&](const auto& alloc) { return alloc.terminal() || alloc.migrate() || !is_meant(alloc); });
  co_return co_await replace_allocs(link.context.core, std::move(allocs));
}

// Nothing else tells the scheduler to place a successor beside an allocation that runs on.
StandbyLink::Done ask_for_successor(const StandbyLink& link) {
  Core& core = link.context.core;
  const state::Snapshot snapshot = core.store.snapshot();
  const auto job = snapshot.job(link.instance.namespace_(), link.instance.job_id());
  if (!job) co_return Outcome<>();

  std::vector<schema::Evaluation> evals;
  evals.push_back(
      new_eval(core, link.instance.namespace_(), link.instance.job_id(), "service", job->priority(), "node-drain"));
  STEPPE_CO_TRY_VOID(co_await store_evals(core, std::move(evals)));
  co_return Outcome<>();
}

// An allocation without a lease on a node that is down counts as ended, since the owner has said so.
Result<> check_ended(const state::Snapshot& snapshot, const schema::Standby& standby, Duration since_renewal) {
  const volumes::DataSet set = set_of(snapshot, standby.instance());
  bool may_run = false;
  for (const state::AllocView& alloc : allocs_in_failover(snapshot, set, standby.failover().node_id())) {
    if (alloc.create_index() > standby.failover().start_index()) continue;
    if (alloc.client_terminal() && alloc.client_status() != state::ClientStatus::kLost) continue;

    may_run = may_run || set.has_instance(alloc.job_id(), alloc.name());
    if (!alloc.client_terminal() && alloc.node_id().text() == standby.failover().node_id())
      return waits_for(std::format("allocation {} to stop", alloc.id().short_text()));
  }

  const Duration lease = open_leases(snapshot, set).longest;
  if (may_run && lease > Duration() && since_renewal < lease_with_margin(lease))
    return waits_for("the old allocation to stop, or its lease to end");
  return {};
}

// A dynamic volume that a move has retired, or has left unfinished, cannot be filled again.
StandbyLink::Done delete_retired_namesake(const StandbyLink& link, std::string node_id, std::string name) {
  const state::Snapshot snapshot = link.context.core.store.snapshot();
  for (const schema::HostVolume& volume : tables::kHostVolumesByNode.list(snapshot, node_id)) {
    if (volume.name() != name || volume.namespace_() != link.instance.namespace_()) continue;
    if (!volumes::is_fenced(volume.state()) || is_in_running_move(snapshot, volume.id())) continue;

    // The move that has retired it may still be taken back.
    const auto move = move_row(snapshot, volume.id());
    if (move && volumes::has_work_left(*move)) continue;

    schema::HostVolumeRequest order;
    order.set_node_id(node_id);
    *order.mutable_volume() = volume;
    schema::HostVolumeReply unused;
    STEPPE_CO_TRY_VOID(
        co_await link.context.call_node(endpoint::Method::kClientHostVolumeDelete, order, unused, link.stop));
    STEPPE_CO_TRY_VOID(co_await link.context.commit(tables::kHostVolumes.erase(volume.id())));
  }
  co_return Outcome<>();
}

// The row is stored first, so that a volume on the node always has one. The upkeep makes it "ready".
StandbyLink::Done make_dynamic_volume(const StandbyLink& link, const std::string& node_id, schema::HostVolume volume) {
  Core& core = link.context.core;
  const auto present = tables::kHostVolumesByNode.list(core.store.snapshot(), node_id);
  const auto namesake = std::ranges::find_if(present, [&](const schema::HostVolume& one) {
    return one.name() == volume.name() && one.namespace_() == link.instance.namespace_();
  });

  if (namesake == present.end()) {
    volume.set_id(Uuid::random(core.rng).text());
    volume.set_namespace_(link.instance.namespace_());
    volume.set_node_id(node_id);
    volume.set_node_pool(std::string(volumes::find_node(core.store.snapshot(), node_id)->pool()));
    volume.set_state("pending");
    volume.set_modify_time(core.loop.wall().unix_ns);
    volume.clear_host_path();
    volume.clear_capacity_bytes();
    volume.clear_create_index();
    if (volume.plugin_id().empty()) {
      volume.set_plugin_id("mkdir");
      volume.clear_parameters();
    }
    STEPPE_CO_TRY_VOID(check_node_takes(core.store.snapshot(), volume));
    STEPPE_CO_TRY_VOID(co_await link.context.commit(tables::kHostVolumes.put(volume.id(), volume, 0)));
  } else if (volumes::is_fenced(namesake->state())) {
    co_return Error(
        Code::kDenied,
        std::format(
            "the node has another volume {}: {} deletes it", volume.name(),
            CommandLine("volume delete -type host").in(namesake->namespace_()).operand(namesake->id()).quoted()));
  } else {
    volume = *namesake;
  }
  if (!volume.host_path().empty()) co_return Outcome<>();

  schema::HostVolumeRequest order;
  order.set_node_id(node_id);
  *order.mutable_volume() = volume;
  schema::HostVolumeReply made;
  STEPPE_CO_TRY_VOID(
      co_await link.context.call_node(endpoint::Method::kClientHostVolumeCreate, order, made, link.stop));

  while (auto row = tables::kHostVolumes.find(core.store.snapshot(), volume.id())) {
    row->set_host_path(made.volume().host_path());
    row->set_capacity_bytes(made.volume().capacity_bytes());
    const auto written = co_await link.context.commit(tables::kHostVolumes.put(row->id(), *row, row->modify_index()));
    if (written.ok()) break;
    if (written.error().code() != Code::kExists) co_return written.error();
  }
  co_return Outcome<>();
}

// A host volume that was not dynamic must not lead into another namespace's.
Result<> check_own_volume(const state::Snapshot& snapshot, const schema::Standby& standby, const std::string& name) {
  Result<> own;
  for (const schema::HostVolume& volume : tables::kHostVolumesByNode.list(snapshot, standby.failover().node_id())) {
    if (volume.name() != name) continue;
    if (volume.namespace_() == standby.instance().namespace_()) return {};
    own = Error(Code::kDenied, std::format("the node's volume {} belongs to another namespace", name));
  }
  return own;
}

// A volume that has stayed behind holds its instance back, until it is restored too or its loss is accepted.
void move_home(const state::Snapshot& snapshot, schema::Home& home, const schema::HomeCopy& arrived) {
  std::vector<schema::HomeData> behind = volumes::data_at_stake(snapshot, home);
  std::erase_if(behind, [&](const schema::HomeData& data) {
    const bool is_known_empty = !data.held_files() && !data.in_use() && data.inode() != 0 && data.fault().empty();
    return home.copies(0).node_id() == arrived.node_id() || is_known_empty || data.kind() == model::kHostPath ||
           volumes::is_unchanged(data) ||
           std::ranges::any_of(arrived.data(), std::bind_front(volumes::is_same_data, data));
  });

  volumes::put_restored_copy(snapshot, home, arrived);
  for (const schema::HomeData& data : behind) {
    schema::HomeData missing;
    missing.set_kind(data.kind());
    missing.set_name(data.name());
    missing.set_fault(volumes::kPathEmpty);
    volumes::put_data(*home.mutable_copies(0), missing);
  }
}

// Each home of the set gets the volumes that it uses.
std::vector<schema::Home> homes_with_arrival(const state::Snapshot& snapshot, schema::Home own,
                                             const schema::HomeCopy& arrived) {
  volumes::DataSet set = volumes::data_set(snapshot, volumes::home_key(own));
  if (set.whole_jobs.empty() && set.homes.size() == 1) set.homes.clear();

  std::vector<schema::Home> homes;
  for (schema::Home& home : set.homes) {
    schema::HomeCopy its = arrived;
    its.clear_data();
    for (const schema::HomeData& data : arrived.data()) {
      if (std::ranges::any_of(home.copies(0).data(), std::bind_front(volumes::is_same_data, data)))
        *its.add_data() = data;
    }
    if (its.data().empty()) continue;

    move_home(snapshot, home, its);
    homes.push_back(std::move(home));
  }
  if (std::ranges::contains(homes, volumes::home_key(own), volumes::home_key)) return homes;

  move_home(snapshot, own, arrived);
  homes.push_back(std::move(own));
  return homes;
}

StandbyLink::Done make_home(const StandbyLink& link, const schema::Failover& failover,
                            const schema::StandbyAnswer& installed, int64_t taken_at) {
  const state::Snapshot snapshot = link.context.core.store.snapshot();
  const std::string key = volumes::instance_key(link.instance);
  auto standby = tables::kStandbys.find_or_new(snapshot, key);
  if (link.stop.stop_requested() || standby.row.failover().id() != failover.id())
    co_return Error(Code::kCancelled, "the failover has changed");

  schema::Home home = tables::kHomes.find_or_new(snapshot, key).row;
  home.set_namespace_(link.instance.namespace_());
  home.set_job_id(link.instance.job_id());
  home.set_task_group(link.instance.task_group());
  home.set_name(link.instance.name());

  schema::HomeCopy arrived;
  arrived.set_node_id(failover.node_id());
  arrived.set_node_name(failover.node_name());
  *arrived.mutable_data() = installed.installed();

  schema::Failover& progress = *standby.row.mutable_failover();
  progress.set_installed(true);
  progress.clear_error();
  *progress.mutable_notes() = installed.notes();
  if (progress.copied_at() == 0) progress.set_copied_at(taken_at);
  if (standby.row.node_id() == failover.node_id()) forget_complete_copy(standby.row);
  standby.row.clear_fault();
  standby.row.clear_error();

  std::vector<schema::ItemWrite> writes;
  const bool releases_older = may_overlap(snapshot, link.instance, failover);
  for (schema::Home& changed : homes_with_arrival(snapshot, std::move(home), arrived)) {
    for (int i = 1; releases_older && i < changed.copies_size(); ++i) changed.mutable_copies(i)->set_released(true);
    std::ranges::move(writes_for(snapshot, changed), std::back_inserter(writes));
  }
  writes.push_back(tables::kStandbys.put(key, standby.row, standby.index));
  const auto written = co_await link.context.commit(std::move(writes));
  co_return written.ok() ? Outcome<>() : Error(Code::kUnavailable, written.error().message());
}

// A partial copy may have arrived without being recorded. The copy that the row names is then one of the node's generations,
// and `details` is changed to choose it.
StandbyLink::Done inspect_copy(const StandbyLink& link, const schema::Standby& standby, schema::StandbyOrder& details,
                               schema::StandbyAnswer& answer) {
  const schema::Failover& failover = standby.failover();
  Outcome<> inspected = co_await link.order(failover.node_id(), volumes::standby_order::kInspect, answer, details);
  const auto is_recorded = [&](const schema::Generation& kept) { return kept.moment().id() == standby.moment().id(); };
  if (inspected.ok() || failover.copied_at() != standby.copied_at() ||
      std::ranges::none_of(answer.generations(), is_recorded))
    co_return inspected;

  details.mutable_choice()->set_generation(standby.moment().id());
  co_return co_await link.order(failover.node_id(), volumes::standby_order::kInspect, answer, details);
}

StandbyLink::Done install_copy(const StandbyLink& link, const schema::Standby& standby, Duration since_renewal) {
  const schema::Failover& failover = standby.failover();
  const auto snapshot = [&] { return link.context.core.store.snapshot(); };
  if (failover.start_index() < snapshot().restored_index())
    co_return Error(Code::kDenied, "a restore of the cluster's state has interrupted it");
  if (!node_is_up(snapshot(), failover.node_id()))
    co_return Error(Code::kDenied, std::format("node {} is down", failover.node_name()));

  schema::StandbyOrder details;
  details.set_replace(failover.replace());
  *details.mutable_choice() = failover.choice();

  schema::StandbyAnswer inspected, installed;
  STEPPE_CO_TRY_VOID(co_await inspect_copy(link, standby, details, inspected));
  if (inspected.moments_size() != 1) co_return Error(Code::kCorrupt, "the node has answered without a moment");
  // A restore that has failed may have left its backup in the copy's place.
  if (failover.automatic() && inspected.moments(0).taken_at() < standby.moment().taken_at())
    co_return Error(Code::kDenied, "the node has an older copy than the servers know of");

  const bool overlaps = may_overlap(snapshot(), link.instance, failover);
  const auto is_in_the_way = [&](const state::AllocView& alloc) {
    return alloc.create_index() <= failover.start_index() &&
           (!overlaps || alloc.node_id().text() == failover.node_id());
  };
  STEPPE_CO_TRY_VOID(co_await replace_meant(link, failover.node_id(), is_in_the_way));
  STEPPE_CO_TRY_VOID(check_ended(snapshot(), standby, since_renewal));

  for (const schema::MomentVolume& volume : inspected.moments(0).volumes()) {
    if (volume.data().kind() != model::kHostVolume) continue;

    schema::HostVolume dynamic;
    if (volume.host_volume().empty() || !dynamic.ParseFromString(volume.host_volume())) {
      STEPPE_CO_TRY_VOID(check_own_volume(snapshot(), standby, volume.data().name()));
      continue;
    }
    dynamic.set_name(volume.data().name());
    if (failover.replace())
      STEPPE_CO_TRY_VOID(co_await delete_retired_namesake(link, failover.node_id(), dynamic.name()));
    STEPPE_CO_TRY_VOID(co_await make_dynamic_volume(link, failover.node_id(), std::move(dynamic)));
  }

  STEPPE_CO_TRY_VOID(
      co_await link.order(failover.node_id(), volumes::standby_order::kInstall, installed, std::move(details)));
  co_return co_await make_home(link, failover, installed, inspected.moments(0).taken_at());
}

StandbyLink::Done record_progress(const StandbyLink& link, const char* status, const std::string& error) {
  return link.change_row([id = link.id, status, error = to_utf8(error)](schema::Standby& row) {
    if (row.failover().id() != id) return;
    row.mutable_failover()->set_status(status);
    row.mutable_failover()->set_error(error);
  });
}

// The allocations that were placed meanwhile wait at the old home, or have looked at the volumes before they were filled.
StandbyLink::Done finish_failover(const StandbyLink& link, const schema::Failover& failover) {
  const state::Snapshot snapshot = link.context.core.store.snapshot();
  const bool overlaps = may_overlap(snapshot, link.instance, failover);
  const auto must_go = [&](const state::AllocView& alloc) {
    // A task without a home has waited on this node before it looked at the files.
    if (alloc.job().type() != state::JobType::kService) return alloc.node_id().text() != failover.node_id();
    return !overlaps || !scheduler::hands_over(snapshot, alloc);
  };
  STEPPE_CO_TRY_VOID(co_await replace_meant(link, failover.node_id(), must_go));
  if (overlaps) STEPPE_CO_TRY_VOID(co_await ask_for_successor(link));

  STEPPE_CO_TRY_VOID(co_await record_progress(link, volumes::kFailoverComplete, ""));
  link.context.core.log.info("an instance has failed over to its copy",
                             {{"instance", link.instance.name()}, {"node_id", failover.node_id()}});

  schema::StandbyAnswer answer;
  (void)co_await link.order(failover.node_id(), volumes::standby_order::kDiscard, answer);  // The row still names it.
  co_await link.release(failover.node_id());
  co_return Outcome<>();
}

}  // namespace

Outcome<DataDuty::Writes> begin_failover(const state::Snapshot& snapshot, const schema::InstanceName& instance,
                                         schema::Failover failover, Rng& rng, WallTime now) {
  const auto node = volumes::find_node(snapshot, failover.node_id());
  if (!node) return endpoint::not_found("node");

  auto standby = tables::kStandbys.find_or_new(snapshot, volumes::instance_key(instance));
  if (standby.row.failover().status() == volumes::kFailoverRunning) {
    return endpoint::bad_request(std::format("instance {} is failing over to node {} already", instance.name(),
                                             standby.row.failover().node_name()));
  }

  failover.set_id(Uuid::random(rng).text());
  failover.set_status(volumes::kFailoverRunning);
  failover.set_node_name(std::string(node->name()));
  failover.set_start_index(snapshot.index());
  if (failover.copied_at() == 0 && standby.row.node_id() == failover.node_id())
    failover.set_copied_at(standby.row.copied_at());

  *standby.row.mutable_instance() = instance;
  add_holder(standby.row, failover.node_id());
  *standby.row.mutable_failover() = std::move(failover);

  DataDuty::Writes writes;
  for (const std::string& key : set_of(snapshot, instance).moves) {
    const char* why = "a failover or a restore has taken its place";
    std::ranges::move(fail_writes(snapshot, *move_row(snapshot, key), why, now), std::back_inserter(writes));
  }
  writes.push_back(tables::kStandbys.put(standby.id, standby.row, standby.index));
  return writes;
}

io::Task<Outcome<>> advance_failover(VolumeContext& context, schema::Standby standby, Duration since_renewal,
                                     std::stop_token stop) {
  const schema::Failover& failover = standby.failover();
  const StandbyLink link{context, standby.instance(), failover.id(), std::move(stop)};
  Outcome<> installed;
  if (!failover.installed()) installed = co_await install_copy(link, standby, since_renewal);
  if (installed.ok()) co_return co_await finish_failover(link, failover);

  const bool fails = !is_passing(installed.error());
  STEPPE_CO_TRY_VOID(co_await record_progress(link, fails ? volumes::kFailoverFailed : volumes::kFailoverRunning,
                                              installed.error().message()));
  if (fails) {
    context.core.log.warn("a failover has failed", {{"instance", link.instance.name()}, {"error", installed.error()}});
    co_await link.release(failover.node_id());
  }
  co_return installed;
}

StandbyLink::Done take_home_back(VolumeContext& context, schema::InstanceName instance) {
  const StandbyLink link{context, std::move(instance), "", {}};
  const state::Snapshot snapshot = context.core.store.snapshot();
  std::vector<schema::ItemWrite> writes;
  for (const schema::Home& home : homes_taken_back(snapshot, set_of(snapshot, link.instance)))
    std::ranges::move(writes_for(snapshot, home), std::back_inserter(writes));
  if (writes.empty()) co_return Outcome<>();

  STEPPE_CO_TRY_VOID(co_await context.commit(std::move(writes)));
  context.core.log.info("an instance goes back to its previous home", {{"instance", link.instance.name()}});
  co_return co_await ask_for_successor(link);
}

StandbyLink::Done stop_relieved(VolumeContext& context, schema::InstanceName instance, std::vector<AllocId> allocs) {
  const StandbyLink link{context, std::move(instance), "", {}};
  const auto is_listed = [&](const state::AllocView& alloc) { return std::ranges::contains(allocs, alloc.id()); };
  co_return co_await replace_meant(link, "", is_listed);
}

}  // namespace steppe::server
