#include "tests/cluster/data_owner.h"

#include <array>
#include <format>

#include "agent/client/client.h"
#include "agent/model/settings/job_settings.h"
#include "agent/monitoring/conditions/job_conditions.h"
#include "agent/schema/codec.h"
#include "agent/schema/standby.pb.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/moves.h"
#include "agent/volumes/node_data.h"
#include "agent/volumes/rows.h"
#include "agent/volumes/standby.h"
#include "init/base/assert.h"
#include "tests/cluster/data_rows.h"
#include "tests/cluster/stated_loss.h"

namespace steppe::cluster {
namespace {

using namespace std::chrono_literals;
using endpoint::Method;

struct Keeper {
  const char* job;
  const char* group;  // fields in JSON, as are the task's
  const char* task;
  int count = 1;
  bool waits = true;  // for its home
};

constexpr const char* kMountsVolume = R"("Driver": "mock", "VolumeMounts": [{"Volume": "v", "Destination": "/data"}])";
constexpr std::array kKeepers{
    Keeper{"named", "",
           R"("Driver": "docker", "Config": {"image": "db", "volume_driver": "local", "volumes": ["one:/data"]})"},
    Keeper{"path", "", R"("Driver": "docker", "Config": {"image": "db", "volumes": ["/srv/db:/data"]})"},
    Keeper{"declared", R"("Volumes": {"v": {"Name": "v", "Type": "host", "Source": "declared"}},)", kMountsVolume},
    Keeper{"dynamic", R"("Volumes": {"v": {"Name": "v", "Type": "host", "Source": "dynamic"}},)", kMountsVolume},
    Keeper{"disk", R"("EphemeralDisk": {"Sticky": true},)", R"("Driver": "mock")", 1, false},
    Keeper{"pair", "",
           R"("Driver": "docker",
              "Config": {"image": "db", "volume_driver": "local", "volumes": ["part${NOMAD_ALLOC_INDEX}:/data"]})",
           2}};

// One run follows the other, and each writes until the owner ends it.
constexpr Keeper kNightly{"nightly", "", R"("Driver": "docker",
    "Config": {"image": "db", "volume_driver": "local", "volumes": ["archive:/data"]})"};

// Its instance is not in the ledger's records (twin_volumes.h).
constexpr Keeper kTwin{TwinVolumes::kJob, R"("Meta": {"steppe_standby": "5s", "steppe_failover": "10s"},)",
                       R"("Driver": "docker",
                          "Config": {"image": "db", "volume_driver": "local", "volumes": ["left:/a", "right:/b"]})"};

constexpr Keeper kTwinSibling{TwinVolumes::kJob, "", R"("Driver": "docker",
    "Config": {"image": "db", "volume_driver": "local", "volumes": ["right:/b", "side:/c"]})"};

const Keeper& keeper_of(std::string_view job_or_instance) {
  if (job_or_instance.starts_with(kTwin.job)) return kTwin;
  if (job_or_instance.starts_with(kNightly.job)) return kNightly;
  return *std::ranges::find(kKeepers, job_or_instance.substr(0, job_or_instance.find('.')), &Keeper::job);
}

schema::JobRegisterRequest keeper_job(const Keeper& keeper, int version, Duration shutdown_delay) {
  const std::string text = std::format(
      R"({{"Job": {{"ID": "{0}", "Name": "{0}", "Type": "service", "TaskGroups": [{{"Name": "g", "Count": {1}, {2}
          "Update": {{"MaxParallel": {6}, "MinHealthyTime": 1000000000}}, "Migrate": {{"MinHealthyTime": 1000000000}},
          "Tasks": [{{"Name": "main", "Env": {{"VERSION": "{4}"}}, "ShutdownDelay": {5}, {3}}}]}}]}}}})",
      keeper.job, keeper.count, keeper.group, keeper.task, version, shutdown_delay.count(), version % 2);

  schema::JobRegisterRequest request;
  const Result<> read = schema::read_json(text, &request);
  STEPPE_ASSERT(read.ok());
  return request;
}

schema::JobRegisterRequest nightly_job() {
  schema::JobRegisterRequest request = keeper_job(kNightly, 0, {});
  schema::Job& job = *request.mutable_job();
  job.set_type("batch");
  job.mutable_task_groups(0)->clear_update();
  job.mutable_task_groups(0)->clear_migrate();
  job.mutable_periodic()->set_enabled(true);
  job.mutable_periodic()->set_prohibit_overlap(true);
  job.mutable_periodic()->add_specs("*/10 * * * * * *");
  return request;
}

void shape_twin(TwinVolumes::Shape shape, int version, schema::Job& job) {
  job.mutable_meta()->swap(*job.mutable_task_groups(0)->mutable_meta());
  if (shape == TwinVolumes::Shape::kAlone) return;

  (*job.add_task_groups() = keeper_job(kTwinSibling, version, {}).job().task_groups(0)).set_name(TwinVolumes::kSibling);
  if (shape != TwinVolumes::Shape::kProject) return;

  (*job.mutable_meta())[job_settings::kTogether.key] = "true";
  for (schema::TaskGroup& group : *job.mutable_task_groups()) group.add_networks()->set_mode("host");
}

volumes::DataSet set_of_twin(const state::Snapshot& snapshot) {
  return volumes::data_set(snapshot, volumes::key_of({"default", kTwin.job, std::format("{}.g[0]", kTwin.job)}));
}

conditions::Findings conditions_of(SimServer& leader, const char* job) {
  conditions::JobHistory history;
  return conditions::examine_job(leader.replica().snapshot(), conditions::Subject::job("default", job),
                                 leader.loop().wall(), history);
}

}  // namespace

// ---- What the owner does ----

template <Method M>
bool DataOwner::ask(const typename endpoint::Messages<M>::Request& request) {
  SimServer* leader = site_.leader();
  if (leader == nullptr) return false;

  const auto outlives_the_call = leader->program();
  const auto reply = leader->call<M>(request, 1h);
  last_refusal_ = reply.ok() ? "" : reply.error().message();
  if (!reply.ok()) site_.tell("  refused: " + last_refusal_);
  return reply.ok();
}

void DataOwner::submit(const std::string& job) {
  if (job == kTwin.job && !site_.ledger.twins.is_enabled()) return;

  const int version = versions_[job];
  site_.tell(std::format("job {} is run, version {}", job, version));
  schema::JobRegisterRequest request = keeper_job(keeper_of(job), version, version % 3 * 3s);
  if (job == kTwin.job) shape_twin(site_.ledger.twins.shape, version, *request.mutable_job());
  if (job != kTwin.job || site_.ledger.twins.shape != TwinVolumes::Shape::kWithOtherJob) {
    ask<Method::kJobRegister>(request);
    return;
  }

  schema::JobRegisterRequest other = request;
  other.mutable_job()->set_id(TwinVolumes::kOtherJob);
  other.mutable_job()->set_name(TwinVolumes::kOtherJob);
  other.mutable_job()->mutable_task_groups()->DeleteSubrange(0, 1);
  request.mutable_job()->mutable_task_groups()->RemoveLast();
  ask<Method::kJobRegister>(request);
  ask<Method::kJobRegister>(other);
}

void DataOwner::end_nightly_run() {
  const state::Snapshot snapshot = site_.leader()->replica().snapshot();
  schema::JobDeregisterRequest request;
  snapshot.each_job({}, state::Order::kForward, [&](const state::JobView& job) {
    if (job.parent_id() == kNightly.job && !job.stop()) request.set_job_id(std::string(job.id()));
    return request.job_id().empty();
  });
  if (request.job_id().empty()) return;

  site_.tell(std::format("the run {} ends", request.job_id()));
  ask<Method::kJobDeregister>(request);
}

// A sticky disk belongs to its allocations, so it ends with a stopped job.
void DataOwner::stop_job(const std::string& job) {
  if (job == "disk") return;

  schema::JobDeregisterRequest request;
  request.set_job_id(job);
  request.set_purge(site_.rng.chance(1, 2));
  site_.tell(std::format("job {} is {}", job, request.purge() ? "purged" : "stopped"));
  ask<Method::kJobDeregister>(request);
  if (site_.rng.chance(2, 3)) submit(job);
}

void DataOwner::stop_alloc(const std::string& job) {
  const state::Snapshot snapshot = site_.leader()->replica().snapshot();
  schema::AllocStopRequest request;
  for (const auto& alloc : snapshot.allocs_by_job("default", job, state::Incarnation::kCurrent)) {
    if (!alloc.terminal()) request.set_alloc_id(alloc.id().text());
  }
  if (request.alloc_id().empty()) return;

  site_.tell(std::format("allocation {:.8} of {} is stopped", request.alloc_id(), job));
  ask<Method::kAllocStop>(request);
}

void DataOwner::drain(const SimNode& node) {
  const bool moves_data = site_.rng.chance(2, 3);
  schema::NodeUpdateDrainRequest request;
  request.set_node_id(node.node_id());
  request.mutable_drain_spec()->set_deadline(Duration(moves_data ? 0s : 20s).count());
  if (moves_data) (*request.mutable_meta())[volumes::kMoveDataMeta] = "true";

  site_.tell(std::format("{} is drained {} its data", node.ip(), moves_data ? "with" : "without"));
  ask<Method::kNodeUpdateDrain>(request);
}

void DataOwner::reopen(const SimNode& node) {
  schema::NodeUpdateDrainRequest request;
  request.set_node_id(node.node_id());
  request.set_mark_eligible(true);
  site_.tell(node.ip() + " is made eligible");
  ask<Method::kNodeUpdateDrain>(request);
}

void DataOwner::move_volume(const SimNode& target) {
  schema::VolumeMoveRequest request;
  request.set_target_node_id(target.node_id());
  request.set_delete_source(site_.rng.chance(2, 3));
  const state::Snapshot snapshot = site_.leader()->replica().snapshot();
  for (const auto& volume : tables::kHostVolumes.list(snapshot)) {
    if (volume.state() == "ready") request.set_id(volume.id());
  }

  site_.tell(std::format("volume {:.8} is moved to {}, and {}", request.id(), target.ip(),
                         request.delete_source() ? "deleted" : "kept"));
  if (!ask<Method::kHostVolumeMove>(request) || site_.rng.chance(2, 3)) return;
  pass(std::chrono::milliseconds(site_.rng.below(2000)));
  if (site_.leader() != nullptr) save_or_restore();
}

void DataOwner::save_or_restore() {
  if (site_.ledger.twins.has_lost_its_disk()) return;
  SimServer& leader = *site_.leader();
  const auto outlives_the_call = leader.program();
  if (snapshot_.empty() || site_.rng.chance(1, 2)) {
    site_.tell("a snapshot is saved");
    if (const auto saved = leader.save_snapshot(); saved.ok()) snapshot_ = *saved;
    return;
  }

  site_.tell("the snapshot is restored");
  site_.ledger.twins.allow_two_writers();
  was_restored_ = true;
  if (const auto done = leader.restore_snapshot(snapshot_); !done.ok())
    site_.tell("  refused: " + done.error().message());
}

// Whatever the copy's node has of the twin is older, or has been given up by an earlier failover.
void DataOwner::fail_over() {
  schema::StandbyChangeRequest request;
  request.set_job_id(kTwin.job);
  request.set_replace(true);

  // Once the files are lost, a copy leaves them out, and a generation has them.
  const schema::Standby standby = set_of_twin(site_.leader()->replica().snapshot()).standby;
  if (!standby.moment().left_out().empty()) {
    const auto is_whole = [](const schema::Generation& kept) { return kept.moment().left_out().empty(); };
    const auto whole = std::ranges::find_if(standby.generations(), is_whole);
    if (whole == standby.generations().end()) return;
    request.mutable_choice()->set_generation(whole->moment().id());
  }
  site_.tell("the twin is failed over");
  ask<Method::kStandbyFailOver>(request);
}

// Only a disk whose files have a copy is lost. Earlier snapshots know nothing of that copy, so they are thrown away.
void DataOwner::lose_disk() {
  const state::Snapshot snapshot = site_.leader()->replica().snapshot();
  const volumes::DataSet set = set_of_twin(snapshot);
  if (!volumes::has_usable_copy(snapshot, set) || set.state != set.home_state || was_restored_) return;

  // A node notes a volume's first files only at its next look.
  for (const schema::Home& home : set.homes) {
    if (!std::ranges::all_of(home.copies(0).data(), &schema::HomeData::held_files)) return;
  }

  for (const SimNode* node : site_.nodes) {
    if (node->node_id() != set.standby.moment().node_id() || !site_.ledger.twins.lose_disk(node->ip())) continue;
    site_.tell(node->ip() + " loses the twin's files");
    snapshot_.clear();
  }
}

bool DataOwner::set_up_backups() {
  schema::BackupSetupRequest request;
  request.mutable_settings()->set_target(site_.restic->target());
  request.mutable_settings()->set_interval(Duration(45s).count());
  return ask<Method::kBackupSetup>(request);
}

void DataOwner::restore_backup() {
  if (site_.restic == nullptr) return;

  schema::BackupRestoreRequest request;
  request.set_job_id(kTwin.job);
  request.set_overwrite(true);
  if (site_.rng.chance(1, 2)) request.set_node_id(site_.nodes[site_.rng.below(site_.nodes.size())]->node_id());
  site_.tell("the twin's backup is restored");
  if (ask<Method::kBackupRestore>(request)) return;

  constexpr std::string_view kAdvice = "last whole one with -backup ";
  const size_t advised = last_refusal_.find(kAdvice);
  if (advised == std::string::npos) return;
  request.set_backup_id(last_refusal_.substr(advised + kAdvice.size(), 8));
  ask<Method::kBackupRestore>(request);
}

void DataOwner::act() {
  const std::string job = kKeepers.at(site_.rng.below(kKeepers.size())).job;
  SimNode& node = *site_.nodes[site_.rng.below(site_.nodes.size())];

  switch (site_.rng.below(16)) {
    case 0: return stop_job(job);
    case 1: return stop_alloc(job);
    case 2: return drain(node);
    case 3:
    case 4: return reopen(node);
    case 5:
    case 6: return move_volume(node);
    case 7: return save_or_restore();
    case 8:
      site_.tell("garbage is collected");
      ask<Method::kSystemGarbageCollect>({});
      return;
    case 9: return fail_over();
    case 11: return lose_disk();
    case 12: return restore_backup();
    case 13: return end_nightly_run();
    case 10: ++versions_[kTwin.job]; return submit(kTwin.job);
    default: ++versions_[job]; return submit(job);
  }
}

// ---- What must hold ----

void DataOwner::pass(Duration time) {
  site_.loop.run_for(time);
  site_.ledger.write_all();
  if (SimServer* leader = site_.leader(); leader != nullptr && leader->loop().wall() != site_.loop.wall())
    saw_wrong_clock_ = true;
}

// Restored servers know nothing of later failovers until the nodes report. A loss is as exact as the leaders' clocks.
std::string DataOwner::fault_of_stated_loss() const {
  if (site_.restic == nullptr || site_.leader() == nullptr || was_restored_ || saw_wrong_clock_) return "";

  const state::Snapshot snapshot = site_.leader()->replica().snapshot();
  const volumes::DataSet set = set_of_twin(snapshot);
  const auto holder = std::ranges::find(site_.nodes, set.standby.node_id(), &SimNode::node_id);
  return understated_loss(snapshot, set, site_.ledger.twins, holder == site_.nodes.end() ? "" : (*holder)->ip(),
                          *site_.restic);
}

std::string DataOwner::fault_of_records() const {
  if (std::string fault = site_.ledger.twins.fault(); !fault.empty()) return fault;
  if (std::string fault = fault_of_stated_loss(); !fault.empty()) return fault;
  if (!site_.ledger.second_writer().empty()) return site_.ledger.second_writer();

  for (const Ledger::StaleStart& start : site_.ledger.stale_starts()) {
    if (!keeper_of(start.instance).waits) continue;
    if (std::string lost = site_.ledger.lost_record(); !lost.empty()) return lost;
    return std::format("stale start: {} did not wait, and is {} on {}", start.instance,
                       start.empty ? "empty" : "outdated", start.node);
  }
  return "";
}

std::string DataOwner::await_instances() {
  constexpr int kQuietSeconds = 8, kMostSeconds = 900;
  std::string missing;
  for (int second = 0, quiet = 0; second < kMostSeconds; ++second) {
    pass(1s);
    if (std::string fault = fault_of_records(); !fault.empty()) return fault;

    ++quiet;
    for (const Keeper& keeper : kKeepers) {
      for (int index = 0; index < keeper.count; ++index) {
        const std::string instance = std::format("{}.g[{}]", keeper.job, index);
        if (site_.ledger.writers_of(instance) == 1 && site_.leader() != nullptr) continue;
        missing = instance;
        quiet = 0;
      }
    }
    if (site_.ledger.writers_of("nightly.g[0]") != 1) {
      missing = "nightly.g[0]";
      quiet = 0;
    }

    const bool lacks_disk = site_.ledger.twins.has_lost_its_disk();
    if (lacks_disk && second % 60 == 0 && site_.leader() != nullptr) fail_over();
    if (lacks_disk && second % 60 == 30) restore_backup();
    if (site_.ledger.twins.is_enabled() && (!site_.ledger.twins.runs_once() || lacks_disk)) {
      missing = std::format("{}.g[0]", kTwin.job);
      quiet = 0;
    }
    if (quiet == kQuietSeconds) return "";
  }

  std::string fault = std::format("stuck: {} runs {} times", missing, site_.ledger.writers_of(missing));
  if (site_.leader() == nullptr) return fault;
  for (const std::string& line : rows_about_data(site_.leader()->replica().snapshot(), keeper_of(missing).job))
    site_.tell(line);
  const conditions::Findings findings = conditions_of(*site_.leader(), keeper_of(missing).job);
  for (const auto& [id, finding] : findings.found) fault += "; " + finding.condition.cause();
  return fault;
}

std::string DataOwner::unreported_start() const {
  for (const Ledger::StaleStart& start : site_.ledger.stale_starts()) {
    const conditions::Findings findings = conditions_of(*site_.leader(), keeper_of(start.instance).job);
    if (!findings.found.contains(findings.id_of(conditions::kDataSplit, start.instance)) &&
        !findings.found.contains(findings.id_of(conditions::kDataLost, start.instance))) {
      return std::format("stale start: no condition tells that {} was {} on {}", start.instance,
                         start.empty ? "empty" : "outdated", start.node);
    }
  }
  return "";
}

std::string DataOwner::begin() {
  schema::HostVolumeRequest request;
  schema::HostVolume& volume = *request.mutable_volume();
  volume.set_name("dynamic");
  volume.set_plugin_id("mkdir");
  volume.set_node_id(site_.nodes.front()->node_id());
  if (!ask<Method::kHostVolumeCreate>(request)) return "a calm cluster creates no volume";
  if (site_.restic != nullptr && !set_up_backups()) return "a calm cluster sets up no backups";

  for (const Keeper& keeper : kKeepers) submit(keeper.job);
  submit(kTwin.job);
  ask<Method::kJobRegister>(nightly_job());
  return await_instances();
}

std::string DataOwner::work_for(Duration time) {
  for (const MonoTime end = site_.loop.now() + time; site_.loop.now() < end && fault_of_records().empty();) {
    pass(std::chrono::milliseconds(site_.rng.below(1000)));
    if (site_.leader() != nullptr && site_.rng.chance(1, 4)) act();
  }
  return fault_of_records();
}

std::string DataOwner::finish() {
  const auto is_ready = [](SimNode* node) { return node->client() != nullptr && node->client()->ready(); };
  const auto is_calm = [&] { return site_.leader() != nullptr && std::ranges::all_of(site_.nodes, is_ready); };
  site_.loop.run_until(is_calm, 10min);
  pass(30s);
  site_.loop.run_until(is_calm, 10min);

  for (const SimNode* node : site_.nodes) reopen(*node);
  for (const Keeper& keeper : kKeepers) submit(keeper.job);
  submit(kTwin.job);
  std::string fault = await_instances();
  if (std::string lost = site_.ledger.lost_record(); !lost.empty()) return lost;
  return fault.empty() ? unreported_start() : fault;
}

}  // namespace steppe::cluster
