#include "agent/monitoring/conditions/job_conditions.h"

#include <algorithm>
#include <format>
#include <ranges>

#include "agent/fleets/fleet.h"
#include "agent/ingress/ingress_job.h"
#include "agent/model/cron.h"
#include "agent/model/group_index.h"
#include "agent/model/groups/docker_networks.h"
#include "agent/model/schedule/pause.h"
#include "agent/model/settings/job_settings.h"
#include "agent/model/updates/protocol.h"
#include "agent/model/volume_owner.h"
#include "agent/monitoring/conditions/backup_conditions.h"
#include "agent/monitoring/conditions/check_diagnosis.h"
#include "agent/monitoring/conditions/device_conditions.h"
#include "agent/monitoring/conditions/home_conditions.h"
#include "agent/monitoring/conditions/instance_conditions.h"
#include "agent/monitoring/conditions/name_conditions.h"
#include "agent/monitoring/conditions/placement_diagnosis.h"
#include "agent/monitoring/conditions/right_conditions.h"
#include "agent/monitoring/conditions/route_conditions.h"
#include "agent/monitoring/conditions/standby_conditions.h"
#include "agent/monitoring/conditions/steps.h"
#include "agent/monitoring/conditions/task_diagnosis.h"
#include "agent/monitoring/conditions/unowned_volumes.h"
#include "agent/scheduler/shared_networks.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/server/restarts/restart_rules.h"
#include "agent/server/services/service_rows.h"
#include "agent/state/addresses/address_rows.h"
#include "agent/state/edge/edge_nodes.h"
#include "agent/state/row_facts.h"
#include "agent/state/tables/tables.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::conditions {
namespace {

using state::AllocView;
using state::ClientStatus;

// A task that has failed has recovered when it has run this long, and a new task has this long to pass its checks.
constexpr Duration kSettleTime = std::chrono::minutes(1);
constexpr Duration kRollbackShownFor = std::chrono::hours(1);
constexpr int kSkipsThatCount = 3;
constexpr size_t kLongestNames = 400;
constexpr size_t kMostRunsExamined = 20, kMostEvalsExamined = 20;

WallTime later_by(int64_t unix_ns, Duration duration) { return {unix_ns + duration.count()}; }

bool is_on_every_node(const state::JobView& job) {
  return job.type() == state::JobType::kSystem || job.type() == state::JobType::kSysBatch;
}

// The instances of one service whose checks fail.
struct FailingService {
  std::set<std::string> groups;
  int64_t instances = 0;
  int64_t started = 0;  // of those, the ones that have had their time to start
  Diagnosis example;
};

// One look at one job, or at one run of a periodic or parameterized job.
class JobExamination {
 public:
  JobExamination(const state::Snapshot& snapshot, state::JobView job, WallTime now, const JobHistory& history,
                 Findings& out)
      : snapshot_(snapshot),
        job_(job),
        spec_(job.decode()),
        now_(now),
        history_(history),
        out_(out),
        allocs_(snapshot.allocs_by_job(job.ns(), job.id(), state::Incarnation::kCurrent)) {}

  // Returns the allocations that must be decoded again next time.
  std::set<AllocId> run() {
    for (const AllocView& alloc : allocs_) {
      if (!alloc.terminal()) examine_live(alloc);
      else if (!alloc.client_terminal() && state::may_prepare_update(alloc))
        examine_download(alloc.decode(state::WithJob::kNo));
    }
    examine_failed();
    name_devices(examine_devices(snapshot_, job_, spec_, out_));
    add_services();
    examine_placement();
    examine_deployment();
    examine_restart();
    examine_ports();
    examine_networks();
    if (job_.status() != state::JobStatus::kDead) examine_upstreams(snapshot_, spec_, history_.acls, out_);
    examine_copies(snapshot_, spec_, now_, out_);
    examine_standbys(snapshot_, now_, out_);
    examine_data_backups(snapshot_, now_, out_);
    if (job_.status() != state::JobStatus::kDead) examine_schedules(spec_, out_);
    examine_instances();
    return std::move(suspects_);
  }

  // The cause of the first fault that run() has found.
  const std::optional<Diagnosis>& first_cause() const { return first_cause_; }

 private:
  // A condition quotes one allocation, and stands for all of its kind.
  void name_devices(bool is_fleet) {
    for (const auto& [id, names] : devices_) {
      schema::Condition& condition = out_.found.at(id).condition;
      const bool names_its_node = condition.kind() == kDownloadFailing.name || condition.kind() == kUpdateLocked.name;
      if (names_its_node ? names.size() == 1 : !is_fleet) continue;
      *condition.mutable_cause() += std::format(" {}: {}.", names.size() == 1 ? "Device" : "Devices",
                                                one_line(name_some({names.begin(), names.end()}), kLongestNames));
    }
  }

  Finding& add(const Kind& kind, std::string_view part, const Diagnosis& diagnosis) {
    const Result<AllocId> id = AllocId::parse(diagnosis.alloc_id);
    const auto alloc =
        id.ok() && (&kind == &kTaskFailing || &kind == &kTaskWaiting) ? snapshot_.alloc(*id) : std::nullopt;
    if (const auto node = alloc ? snapshot_.node(alloc->node_id()) : std::nullopt)
      devices_[out_.id_of(kind, part)].emplace(node->name());
    if (!first_cause_) first_cause_ = diagnosis;
    return out_.add(kind, part, diagnosis);
  }

  const schema::TaskGroup& group_named(std::string_view name) const {
    const schema::TaskGroup* group = groups_.find(name);
    return group == nullptr ? schema::TaskGroup::default_instance() : *group;
  }

  void examine_live(const AllocView& view) {
    const bool reported = view.modify_index() != view.create_index();
    if (!reported || view.client_status() == ClientStatus::kUnknown) return;

    if (view.modify_index() <= history_.index && !history_.suspects.contains(view.id())) return;

    const schema::Allocation alloc = state::alloc_with_carried_scores(view);
    const bool tasks_fail = examine_tasks(alloc);
    const bool checks_fail = view.client_status() == ClientStatus::kRunning && examine_checks(alloc);
    const bool download_fails = examine_download(alloc);
    if (tasks_fail || checks_fail || download_fails) suspects_.insert(view.id());
  }

  bool examine_download(const schema::Allocation& alloc) {
    const std::optional<schema::UpdateReport> report = model::update_report(alloc);
    if (report && report->stage() == schema::UpdateReport::LOCKED) {
      devices_[out_.id_of(kUpdateLocked, "")].insert(alloc.node_name());
      out_.add(kUpdateLocked, "",
               {std::format("an update waits on node {}: {}", alloc.node_name(), report->message()),
                "make the task give its lock up. " + steps::job_devices({job_.ns(), job_.id()}) + " shows the nodes",
                alloc.id()});
      return true;
    }

    const bool is_asked = alloc.desired_status() != "run" || alloc.update_order().has_version() ||
                          (report && report->version() == job_.version());
    if (!report || report->trouble() == schema::UpdateReport::NONE || !is_asked) return false;

    devices_[out_.id_of(kDownloadFailing, alloc.task_group())].insert(alloc.node_name());
    out_.add(kDownloadFailing, alloc.task_group(),
             {std::format("the update of group \"{}\" waits on node {}: {}", alloc.task_group(), alloc.node_name(),
                          report->message()),
              "make the image or artifact available to the node, or go back with " +
                  steps::revert_job({job_.ns(), job_.id()}) + ". The old version runs meanwhile",
              alloc.id()});
    return true;
  }

  // A node's clock may be ahead. The servers have heard of the start by the allocation's last change.
  bool started_recently(const schema::Allocation& alloc, const schema::TaskState& task) {
    return out_.before(now_, later_by(std::min(task.started_at(), alloc.modify_time()), kSettleTime));
  }

  // Returns whether the task holds up the others of its group.
  bool examine_prestart(const schema::Allocation& alloc, const std::string& name, const schema::TaskState& state) {
    const auto is_pending = [](const auto& entry) { return entry.second.state() == "pending"; };
    if (state.state() != "running" || std::ranges::none_of(alloc.task_states(), is_pending)) return false;

    const auto& tasks = group_named(alloc.task_group()).tasks();
    const auto task = std::ranges::find(tasks, name, &schema::Task::name);
    if (task == tasks.end() || task->lifecycle().hook() != "prestart" || task->lifecycle().sidecar()) return false;
    if (started_recently(alloc, state) && !alloc.deployment_status().has_healthy()) return true;

    add(kTaskWaiting, std::format("{}/{}", alloc.task_group(), name),
        {std::format("the prestart task \"{}\" has not ended, and the other tasks wait for that", name),
         "if it is meant to keep running, set `sidecar = true` in its `lifecycle` block; otherwise see " +
             steps::task_output({job_.ns(), alloc.id()}, name),
         alloc.id()});
    return true;
  }

  static bool has_services(const schema::TaskGroup& group, const std::string& task) {
    const auto offers = [&](const schema::Task& one) { return one.name() == task && !one.services().empty(); };
    return !group.services().empty() || std::ranges::any_of(group.tasks(), offers);
  }

  bool examine_tasks(const schema::Allocation& alloc) {
    bool any = false;
    for (const auto& [task, state] : alloc.task_states()) {
      if (model::is_paused(state)) continue;

      const std::string part = std::format("{}/{}", alloc.task_group(), task);
      if (waits_for_missing_data(state)) {
        any = true;
        continue;
      }

      if (examine_task_data(alloc, task, out_)) any = true;
      if (!has_services(group_named(alloc.task_group()), task) && examine_own_check(alloc, task, out_)) any = true;
      if (examine_refused_calls(snapshot_, state, history_.acls, now_, out_)) any = true;
      if (examine_withheld_variables(alloc, task, out_)) any = true;
      if (examine_prestart(alloc, task, state)) any = true;
      if (examine_binds(spec_, alloc, state, out_)) any = true;
      for (auto& [label, diagnosis] : silent_ports(alloc, task)) {
        silent_ports_.emplace_back(std::format("{}/{}", alloc.task_group(), label), std::move(diagnosis));
        any = true;
      }
      if (const auto wait = state.state() == "pending" ? why_task_waits(alloc, task) : std::nullopt) {
        add(kTaskWaiting, part, *wait);
        any = true;
        continue;
      }

      if (state.state() == "dead" && !state.failed()) continue;
      const std::optional<Diagnosis> failure = why_task_failed(alloc, task);
      if (failure && (state.state() != "running" || started_recently(alloc, state))) {
        add(kTaskFailing, part, *failure);
        failing_allocs_.insert(alloc.id());
        any = true;
      } else if (const auto item = missing_item(alloc, task)) {
        out_.add(kItemMissing, part, *item);
        any = true;
      }
    }
    return any;
  }

  bool is_starting(const schema::Allocation& alloc) {
    const schema::AllocDeploymentStatus& verdict = alloc.deployment_status();
    if (!alloc.deployment_id().empty() && !verdict.has_healthy()) {
      const auto deployment = snapshot_.latest_deployment(job_.ns(), job_.id());
      if (deployment && deployment->active()) return true;
    }

    return std::ranges::any_of(alloc.task_states(), [&](const auto& entry) {
      const bool judged_since = verdict.has_healthy() && verdict.timestamp() >= entry.second.started_at();
      return model::shown_state(entry.second) == "pending" || (!judged_since && started_recently(alloc, entry.second));
    });
  }

  bool examine_checks(const schema::Allocation& alloc) {
    const std::optional<schema::ServiceSet> set = server::stored_services(snapshot_, alloc.id());
    if (!set) return false;

    std::set<std::string> names;
    for (const schema::ServiceInstance& service : set->services()) {
      // A sidecar's alias check repeats its service's.
      const auto fails = [](const auto& check) { return check.status() == "critical" && check.type() != "alias"; };
      const auto check = std::ranges::find_if(service.checks(), fails);
      if (check == service.checks().end() || !names.insert(service.name()).second) continue;

      FailingService& failing = failing_[service.name()];
      if (failing.started == 0) failing.example = why_check_fails(alloc, group_named(alloc.task_group()), *check);
      failing.groups.insert(alloc.task_group());
      ++failing.instances;
      if (!is_starting(alloc)) ++failing.started;
    }
    return !names.empty();
  }

  // It reads a row for each allocation, which a job without a failing service is spared.
  void count_serving() {
    for (const AllocView& alloc : allocs_) {
      const bool runs = !alloc.terminal() && alloc.client_status() == ClientStatus::kRunning;
      if (runs && snapshot_.item(tables::kServices, alloc.id().text())) ++serving_[std::string(alloc.task_group())];
    }
  }

  int64_t instances_of(const std::string& name, const FailingService& failing) const {
    const auto declares = [&](const auto& owner) {
      return std::ranges::contains(owner.services(), name, &schema::Service::name);
    };
    int64_t total = 0;
    for (const auto& [group_name, count] : serving_) {
      const schema::TaskGroup& group = group_named(group_name);
      if (failing.groups.contains(group_name) || declares(group) || std::ranges::any_of(group.tasks(), declares))
        total += count;
    }
    return total;
  }

  void add_services() {
    if (!failing_.empty()) count_serving();
    for (const auto& [name, failing] : failing_) {
      const int64_t total = instances_of(name, failing);
      const bool was_down = history_.active.contains(out_.id_of(kServiceDown, name));

      const Kind* kind = &kServiceStarting;
      std::string state = "is not ready yet";
      if (failing.instances >= total && (failing.started > 0 || was_down)) {
        kind = &kServiceDown;
        state = "has no passing instance";
      } else if (failing.started > 0) {
        kind = &kCheckFailing;
        state = std::format("fails on {} of {} instances", failing.instances, total);
      }

      Diagnosis diagnosis = failing.example;
      diagnosis.cause = std::format("service \"{}\" {}: {}", name, state, diagnosis.cause);
      if (kind == &kServiceStarting)
        diagnosis.next_step = "wait for it to start. If it stays so, " + diagnosis.next_step;
      add(*kind, name, diagnosis).condition.set_count(failing.instances);
    }
  }

  // A failed allocation counts until its replacement has settled, so that a crash loop is one condition.
  void examine_failed() {
    if (!std::ranges::contains(allocs_, ClientStatus::kFailed, &AllocView::client_status)) return;

    const std::optional<fleets::Fleet> fleet = fleets::Fleet::of(snapshot_, spec_);
    const auto has_failed = [&](const AllocView& alloc) {
      if (alloc.client_status() != ClientStatus::kFailed) return false;
      const auto device = fleet ? snapshot_.node(alloc.node_id()) : std::nullopt;
      const uint64_t version = alloc.job().version();
      return version == job_.version() || (device && version == fleet->target(*device));
    };
    if (std::ranges::none_of(allocs_, has_failed)) return;

    std::map<std::string, std::vector<AllocView>> places;
    for (const AllocView& alloc : allocs_)
      places[alloc.name() + (is_on_every_node(job_) ? alloc.node_id().text() : "")].push_back(alloc);

    for (auto& [place, line] : places) {
      std::ranges::sort(line, std::greater(), &AllocView::create_index);
      const AllocView& newest = line.front();
      const bool replaces_failed = line.size() > 1 && has_failed(line[1]) && !newest.terminal();

      if (has_failed(newest)) add_failed(newest);
      else if (replaces_failed && !failing_allocs_.contains(newest.id().text()) &&
               out_.before(now_, later_by(newest.create_time(), kSettleTime)))
        add_failed(line[1]);
    }
  }

  void add_failed(const AllocView& view) {
    if (is_on_every_node(job_) && !snapshot_.node(view.node_id())) return;

    const schema::Allocation alloc = view.decode(state::WithJob::kNo);
    examine_tasks(alloc);
    if (failing_allocs_.contains(alloc.id())) return;

    add(kTaskFailing, alloc.task_group(),
        {std::format("an allocation of group \"{}\" has failed: {}", alloc.task_group(), alloc.client_description()),
         "see " + steps::alloc_status({job_.ns(), alloc.id()}), alloc.id()});
  }

  void add_unplaced(const schema::TaskGroup& group, const schema::AllocMetric& metric, int64_t count) {
    unplaced_groups_.insert(group.name());
    const std::optional<HomeWait> wait = why_waits_for_home(snapshot_, spec_, group);
    if (wait || metric.nodes_exhausted() == 0) out_.depends_on_others = true;

    if (wait && wait->has_own_condition) return;

    const bool awaits_home = wait && !wait->has_no_room;
    const std::optional<Diagnosis> home = wait ? std::optional(wait->diagnosis) : std::nullopt;
    const Diagnosis why = awaits_home ? wait->diagnosis : why_unplaced(snapshot_, spec_, group, metric, home);
    if (why.excused_until && out_.before(now_, *why.excused_until)) return;

    add(awaits_home || (wait && wait->is_down) ? kWaitsForHome : kUnplaced, group.name(), why)
        .condition.set_count(count);
  }

  void examine_placement() {
    // The summary does not count a system job that no node suits as queued.
    const bool runs_nowhere = is_on_every_node(job_) && allocs_.empty();
    const schema::JobSummary summary = job_.summary();
    std::map<std::string, int64_t> queued;
    for (const auto& [group, counts] : summary.summary()) {
      if (counts.queued() > 0 || runs_nowhere) queued[group] = std::max<int64_t>(counts.queued(), 1);
    }
    if (queued.empty()) return;

    std::vector<state::EvalView> evals = snapshot_.evals_by_job(job_.ns(), job_.id());
    std::ranges::sort(evals, std::greater(), &state::EvalView::modify_index);
    for (const state::EvalView& view : evals | std::views::take(kMostEvalsExamined)) {
      if (queued.empty() || view.modify_index() < job_.create_index()) break;

      const schema::Evaluation eval = view.decode();
      for (const auto& [group, metric] : eval.failed_tg_allocs()) {
        const auto waiting = queued.extract(group);
        if (!waiting || group_named(group).name() != group) continue;
        add_unplaced(group_named(group), metric, waiting.mapped());
      }
    }

    // The evaluation that had the reasons has been collected.
    if (!std::ranges::contains(evals, state::EvalStatus::kBlocked, &state::EvalView::status)) return;
    for (const auto& [group, count] : queued) {
      add(kUnplaced, group,
          {std::format("group \"{}\" waits for a node that suits it", group),
           steps::evaluate_job({job_.ns(), job_.id()}) + " gives the reasons"});
    }
  }

  // It comes last, and speaks only if the others have found no cause.
  void examine_instances() {
    const JobInstances instances{snapshot_, job_, spec_, allocs_};
    const auto is_critical = [](const auto& entry) { return entry.second.condition.severity() == kCritical; };
    if (!first_cause_ && std::ranges::none_of(out_.found, is_critical))
      examine_missing_instances(instances, unplaced_groups_, now_, out_);
    examine_reserved_ports(instances, out_);
  }

  std::optional<Diagnosis> why_deployment_failed(const DeploymentId& id) const {
    for (const AllocView& alloc : allocs_) {
      if (alloc.deployment_id() != id || alloc.healthy().value_or(false)) continue;
      if (auto diagnosis = why_unhealthy(alloc.decode(state::WithJob::kNo))) return diagnosis;
    }
    return std::nullopt;
  }

  void examine_deployment() {
    const auto all = snapshot_.deployments_by_job(job_.ns(), job_.id(), state::Incarnation::kCurrent);
    const auto failed = std::ranges::find(all, state::DeploymentStatus::kFailed, &state::DeploymentView::status);
    if (failed == all.end()) return;

    const schema::Deployment deployment = failed->decode();
    const bool rolled_back =
        failed->job_version() + 1 == job_.version() && deployment.status_description().contains("- rolling back");
    if (rolled_back) {
      if (!out_.before(now_, later_by(job_.submit_time(), kRollbackShownFor))) return;
    } else {
      const auto is_old = [&](const AllocView& alloc) {
        return !alloc.terminal() && alloc.job().version() != job_.version();
      };
      const auto is_pending = [](const AllocView& alloc) {
        return !alloc.terminal() && alloc.client_status() == ClientStatus::kPending;
      };
      const bool recovered =
          !first_cause_ && std::ranges::none_of(allocs_, is_old) && std::ranges::none_of(allocs_, is_pending);
      if (failed != all.begin() || failed->job_version() != job_.version() || recovered) return;
    }

    const std::optional<Diagnosis> known =
        first_cause_ && !rolled_back ? first_cause_ : why_deployment_failed(failed->id());
    Diagnosis diagnosis =
        known.value_or(Diagnosis{deployment.status_description(), "correct the job and run it again, or go back with " +
                                                                      steps::revert_job({job_.ns(), job_.id()})});
    diagnosis.cause = std::format("version {} failed to deploy{}: {}", failed->job_version(),
                                  rolled_back ? " and was rolled back" : "", diagnosis.cause);
    if (const std::optional<uint64_t> stable = rolled_back ? std::nullopt : stable_project_version()) {
      diagnosis.next_step = (known ? known->next_step : "correct the project and run it again") + ". To go back, run " +
                            steps::revert_job_to({job_.ns(), job_.id()}, *stable, job_.version());
    }
    out_.add(kDeploymentFailed, "", diagnosis);
  }

  // `compose down` has deleted the secrets of the versions before it.
  std::optional<uint64_t> stable_project_version() const {
    if (!job_settings::kCompose.of(spec_).is_on()) return std::nullopt;

    for (const state::JobVersionView& view : snapshot_.job_versions(job_.ns(), job_.id())) {
      const schema::Job version = view.decode();
      if (version.stop()) break;
      if (version.stable() && version.version() != job_.version()) return version.version();
    }
    return std::nullopt;
  }

  void examine_networks() {
    // Of two jobs on one network, at least one names it.
    const auto shares = [](const schema::TaskGroup& group) { return !model::shared_networks_of(group).empty(); };
    if (std::ranges::none_of(spec_.task_groups(), shares)) return;

    // The other jobs' changes cause no look at this one.
    out_.before(now_, now_ + std::chrono::minutes(1));
    for (const scheduler::NetworkSplit& split : scheduler::network_splits(snapshot_, spec_)) {
      const Advice step = split.both_have_data
                              ? "join them with " + Advice(split.move_command(job_.ns()))
                              : "put both in one pool, make room for both on one node, and run them again";
      out_.add(kNetworkSplit, split.network, {split.cause(), step});
    }
  }

  void examine_restart() {
    const auto restart = restarts::stored_restart(snapshot_, job_.ns(), job_.id());
    if (!restart || restart->status() != restarts::kFailed || restart->job_modify_index() != job_.job_modify_index())
      return;

    out_.add(kRestartFailed, "",
             {std::format("the restart stopped after {} of {} allocations: {}", restart->done(), restart->total(),
                          restart->description()),
              "restart the job again, or dismiss this with " + steps::dismiss_restart({job_.ns(), job_.id()}),
              restart->alloc_id()});
  }

  // Without a check, a forgotten `ports` or `to` has no other symptom.
  void examine_ports() {
    if (first_cause_ || job_.status() != state::JobStatus::kRunning) return;
    // The ingress listens for HTTPS only while it has a route.
    if (job_.ns() == ingress::kNamespace && job_.id() == ingress::kJob) return;

    for (const auto& [part, diagnosis] : silent_ports_) out_.add(kPortSilent, part, diagnosis);
    for (const schema::TaskGroup& group : spec_.task_groups()) {
      for (const schema::NetworkResource& network : group.networks()) {
        for (const auto* ports : {&network.reserved_ports(), &network.dynamic_ports()}) {
          for (const schema::Port& port : *ports) {
            if (is_unpublished(group, port.label()))
              out_.add(kPortUnpublished, port.label(), unpublished_port(port.label()));
          }
        }
      }
    }
  }

  const state::Snapshot& snapshot_;
  const state::JobView job_;
  const schema::Job spec_;
  const WallTime now_;
  const JobHistory& history_;
  Findings& out_;
  const std::vector<AllocView> allocs_;
  const model::GroupIndex groups_{spec_};

  std::set<AllocId> suspects_;
  std::set<std::string> failing_allocs_;
  std::set<std::string> unplaced_groups_;
  std::map<std::string, std::set<std::string>> devices_;  // the names of nodes, by the id of a condition
  std::map<std::string, int64_t> serving_;  // running allocations with services, by group
  std::map<std::string, FailingService> failing_;  // by name
  std::vector<std::pair<std::string, Diagnosis>> silent_ports_;  // with "GROUP/LABEL"
  std::optional<Diagnosis> first_cause_;
};

std::optional<Diagnosis> why_run_failed(const state::Snapshot& snapshot, const state::JobView& run, WallTime now) {
  const JobHistory none;
  Findings unused;
  JobExamination examination(snapshot, run, now, none, unused);
  examination.run();
  if (examination.first_cause()) return examination.first_cause();

  // The summary outlives the allocations.
  const schema::JobSummary summary = run.summary();
  for (const auto& [group, counts] : summary.summary()) {
    if (counts.failed() + counts.lost() == 0 || counts.complete() > 0) continue;
    return Diagnosis{std::format("no allocation of group \"{}\" has completed", group),
                     "see " + steps::job_status({run.ns(), run.id()})};
  }
  return std::nullopt;
}

void examine_skipped_launches(const state::JobView& parent, const state::JobView& run, WallTime now, Findings& out) {
  const schema::PeriodicConfig periodic = parent.decode().periodic();
  if (!periodic.enabled() || !periodic.prohibit_overlap()) return;

  WallTime due{run.submit_time()};
  for (int skip = 0; skip < kSkipsThatCount; ++skip) {
    const auto next = model::next_launch(periodic, due);
    if (!next.ok() || !*next) return;
    due = **next;
  }
  if (out.before(now, due)) return;

  out.add(kRunsSkipped, "",
          {std::format("the run {} has not ended, so {} or more launches were skipped", run.id(), kSkipsThatCount),
           "stop it with " + steps::stop_job({run.ns(), run.id()}) + ", and limit later runs with `max_run_duration`"});
}

// The newest runs that are under way, and the finished ones back to the last success.
void examine_runs(const state::Snapshot& snapshot, const state::JobView& parent, WallTime now,
                  const JobHistory& history, Findings& out) {
  std::vector<state::JobView> runs = snapshot.jobs_by_parent(parent.ns(), parent.id());
  std::erase_if(runs,
                [&](const state::JobView& run) { return run.stop() || run.create_index() < parent.create_index(); });
  std::ranges::sort(runs, std::greater(), &state::JobView::create_index);
  const auto is_over = [](const state::JobView& run) { return run.status() == state::JobStatus::kDead; };

  if (const auto open = std::ranges::find_if_not(runs, is_over); open != runs.end())
    examine_skipped_launches(parent, *open, now, out);

  const JobHistory unseen{.active = history.active, .acls = history.acls};
  for (const state::JobView& run :
       runs | std::views::filter(std::not_fn(is_over)) | std::views::take(kMostRunsExamined))
    JobExamination(snapshot, run, now, unseen, out).run();

  // A run's next attempt may succeed, and one that fails for good is reported as a failed run.
  for (auto& [id, finding] : out.found) {
    if (finding.condition.kind() == kTaskFailing.name) finding.hold = kSettleTime;
  }

  for (const state::JobView& run : runs | std::views::filter(is_over) | std::views::take(kMostRunsExamined)) {
    std::optional<Diagnosis> failure = why_run_failed(snapshot, run, now);
    if (!failure) break;
    failure->cause = "the last run failed: " + failure->cause;
    out.add(kRunFailed, "", *failure);
  }
}

Diagnosis diagnose_lost_subnet(const schema::FloatingAddress& declared, const addresses::LostSubnet& lost,
                               const state::JobView& job) {
  constexpr size_t kMaxSubnetsNamed = 4;
  const std::string cause =
      std::format("the floating address {} belongs to the network {}, and the ready nodes are on {}",
                  declared.address(), declared.subnet(),
                  join(lost.subnets | std::views::take(kMaxSubnetsNamed) | std::ranges::to<std::vector>(), ", "));

  // Only the prefix length may have changed.
  const auto has_it = [&](const std::string& subnet) {
    return or_default(kernel::IpPrefix::parse(subnet))
        .contains(or_default(kernel::IpAddress::parse(declared.address())));
  };
  if (std::ranges::any_of(lost.subnets, has_it))
    return {cause,
            "declare it again with " + steps::add_address(job.ns(), declared.address()) + ", and run the job again"};

  const bool is_ingress = job.ns() == ingress::kNamespace && job.id() == ingress::kJob;
  const Advice use = is_ingress ? steps::float_ingress() : Advice("`steppe_address`, or `address` in a Compose file");
  const std::string first = lost.absent_node.empty() ? "" : std::format("bring node {} back, or ", lost.absent_node);
  return {cause, first + "change the address: declare a free one of the new network with " +
                     steps::add_address(job.ns()) + ", and give it to the job by " + use};
}

void examine_addresses(const state::Snapshot& snapshot, const state::JobView& job, WallTime now, Findings& out) {
  for (const std::string& address : addresses::wanted_by(job)) {
    out.before(now, now + std::chrono::seconds(2));  // The nodes' reports are no changes of the job.
    const std::string name = "the floating address " + address;
    const auto declared = tables::kFloatingAddresses.find(snapshot, address);
    if (!declared || declared->namespace_() != job.ns()) {
      out.add(kAddressUnanswered, address,
              {name + " is not declared for the job's namespace",
               "declare it with " + steps::add_address(job.ns(), address)});
      continue;
    }

    const schema::AddressStatus status = addresses::status_of(snapshot, *declared, std::string(job.id()));
    const std::string why = one_line(status.problem(), 300);
    const auto lost = status.state() == addresses::kUnheld ? addresses::lost_subnet(snapshot, *declared) : std::nullopt;
    if (lost) {
      out.add(kAddressUnanswered, address, diagnose_lost_subnet(*declared, *lost, job));
    } else if (status.state() == addresses::kConflict) {
      out.add(kAddressConflict, address,
              {std::format("{} is contested: {}", name, why),
               "take the address from that device, and keep it out of the DHCP server's range"});
    } else if (!why.empty() && !has_paused_instance(snapshot, out.subject)) {
      out.add(kAddressUnanswered, address,
              {std::format("the job does not answer at {}: {}", name, why),
               "see " + steps::job_status({out.subject.space, out.subject.id})});
    }
  }
}

}  // namespace

Findings examine_job(const state::Snapshot& snapshot, const Subject& subject, WallTime now, JobHistory& history) {
  if (model::volume_of_owner(subject.id)) return examine_volume(snapshot, subject, now);

  Findings out{subject, title_in(subject.space, "job " + subject.id)};
  const auto job = snapshot.job(subject.space, subject.id);
  if (job) examine_addresses(snapshot, *job, now, out);
  if (job && !job->stop()) examine_denials(snapshot, *job, now, out);
  if (job && !job->stop()) examine_routes(snapshot, out);

  if (!job || job->stop()) {
    if (job) examine_losses(snapshot, *job, out);
    history = {};
  } else if (job->periodic() || job->parameterized()) {
    examine_runs(snapshot, *job, now, history, out);
    history = {};
  } else {
    std::set<AllocId> suspects = JobExamination(snapshot, *job, now, history, out).run();
    suspects.merge(examine_secrets(snapshot, *job, history, out));
    history.suspects = std::move(suspects);
    history.index = snapshot.index();
  }
  return out;
}

}  // namespace steppe::conditions
