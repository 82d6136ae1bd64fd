#include "agent/monitoring/conditions/monitor.h"

#include <algorithm>

#include "agent/monitoring/conditions/backup_conditions.h"
#include "agent/monitoring/conditions/cluster_conditions.h"
#include "agent/monitoring/conditions/content_conditions.h"
#include "agent/monitoring/conditions/home_conditions.h"
#include "agent/monitoring/conditions/name_conditions.h"
#include "agent/monitoring/conditions/standby_conditions.h"
#include "agent/monitoring/conditions/stored_set.h"
#include "agent/os/rollout/channel_state.h"
#include "agent/os/rollout/rows.h"
#include "agent/schema/enrollment.pb.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/nodes/member_nodes.h"
#include "agent/services/catalog/catalog.h"
#include "agent/state/tables/item_index.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "init/base/text.h"
#include "init/io/backoff.h"

namespace steppe::conditions {
namespace {

constexpr Duration kMaxRest = std::chrono::seconds(1);
constexpr int kRestPerWork = 10;  // a busy cluster gives a tenth of a thread to conditions
constexpr size_t kSubjectsPerBatch = 128;
constexpr Duration kDependantsPeriod = std::chrono::seconds(15);

struct Examined {
  Findings findings;
  JobHistory history;
  std::optional<NodeMember> owner;
};

std::optional<NodeMember> owner_of_silent_node(server::Core& core, const Subject& subject) {
  if (subject.type != Subject::Type::kNode) return std::nullopt;

  const NodeId id = NodeId::parse(subject.id).value_or(NodeId());
  const state::Snapshot snapshot = core.store.snapshot();
  if (const auto node = snapshot.node(id); node && node->status() == state::NodeStatus::kReady) return std::nullopt;

  const std::optional<server::StoredMember> member = server::member_of_node(core, id);
  if (!member) return std::nullopt;

  const auto& nodes = member->row.node_ids();
  const bool is_newest = nodes.empty() || *nodes.rbegin() == subject.id;
  return NodeMember{{member->row.id(), member->row.name()}, is_newest ? "" : *nodes.rbegin()};
}

std::vector<Examined> examine_batch(const state::Snapshot& snapshot, std::vector<Examined> batch, WallTime now) {
  for (Examined& one : batch) {
    const Subject subject = one.findings.subject;
    one.findings = subject.type == Subject::Type::kJob ? examine_job(snapshot, subject, now, one.history)
                                                       : examine_node(snapshot, subject, one.owner, now);
  }
  return batch;
}

}  // namespace

Monitor::Monitor(server::Core& core, Members members, std::string exposure)
    : core_(core), members_(std::move(members)), exposure_(std::move(exposure)) {}

void Monitor::mark_job(const state::Snapshot& snapshot, std::string_view space, std::string_view id) {
  const Subject subject = Subject::job(space, id);
  const auto job = snapshot.job(space, id);
  const bool is_run = job && !job->parent_id().empty() && !job->periodic() && snapshot.job(space, job->parent_id());
  if (is_run) marked_.insert(Subject::job(space, job->parent_id()));
  // A run has conditions of its own from the time when its parent was purged.
  if (!is_run || !tracker_.active_of(subject).empty()) marked_.insert(subject);
}

void Monitor::mark_node(const state::Snapshot& snapshot, const NodeId& id, const server::Changes& changes) {
  marked_.insert(Subject::node(id.text()));
  for (const schema::Home& home : volumes::homes_on(snapshot, id.text()))
    mark_job(snapshot, home.namespace_(), volumes::owner_of(home));

  const bool has_new_agent_ports = changes.keys(state::Table::kNodes).contains(id.text());
  if (!has_new_agent_ports) return;
  for (const state::AllocView& alloc : snapshot.allocs_by_node(id)) mark_job(snapshot, alloc.ns(), alloc.job_id());
}

io::Task<Result<>> Monitor::mark_changes(server::DutyPass& pass) {
  const server::Changes& changes = pass.changes;
  if (changes.has_keys(tables::kBackupSettings)) co_await pass.add_all(server::watch::nodes_of(state::Table::kNodes));
  if (changes.has_keys(tables::kIntentions)) co_await pass.add_all(server::watch::jobs_of(state::Table::kJobs));
  if (changes.has_keys(tables::kAclPolicies) || changes.has_keys(tables::kJobGrants))
    co_await pass.add_all(server::watch::jobs_of(tables::kJobDenials));

  for (const state::JobName& job : changes.jobs) {
    STEPPE_CO_TRY_VOID(co_await pass.yield());
    if (job.id.empty()) continue;

    const state::Snapshot snapshot = core_.store.snapshot();
    mark_job(snapshot, job.space, job.id);
    for (const schema::Home& home : tables::kHomesByUser.list(snapshot, job.key()))
      mark_job(snapshot, job.space, volumes::owner_of(home));
  }
  for (const std::string& id : changes.keys(tables::kServices)) {
    STEPPE_CO_TRY_VOID(co_await pass.yield());
    const state::Snapshot snapshot = core_.store.snapshot();
    const auto alloc = snapshot.alloc(AllocId::parse(id).value_or(AllocId()));
    const auto history = alloc ? histories_.find(Subject::job(alloc->ns(), alloc->job_id())) : histories_.end();
    if (history != histories_.end()) history->second.suspects.insert(alloc->id());
  }
  if (changes.has_keys(tables::kVariables)) {
    const auto is_written = [&](const std::string& id) { return changes.keys(tables::kVariables).contains(id); };
    for (const auto& [job, history] : histories_) {
      if (std::ranges::any_of(history.variables, is_written)) marked_.insert(job);
    }
  }
  for (const NodeId& node : changes.nodes) {
    STEPPE_CO_TRY_VOID(co_await pass.yield());
    mark_node(core_.store.snapshot(), node, changes);
  }
  co_return Result<>();
}

// The reason why a job waits may name any node or volume. Such jobs cost nothing while those tables stay the same.
void Monitor::mark_dependants() {
  if (core_.loop.now() < dependants_due_) return;
  dependants_due_ = core_.loop.now() + kDependantsPeriod;

  const state::Snapshot snapshot = core_.store.snapshot();
  const uint64_t changed_at =
      std::max({snapshot.table_index(state::Table::kNodes), snapshot.table_index(state::Table::kAllocs),
                snapshot.table_index(state::Table::kItems)});
  for (const auto& [subject, examined_at] : dependants_) {
    if (examined_at < changed_at) marked_.insert(subject);
  }
}

void Monitor::begin_epoch() {
  const state::Snapshot snapshot = core_.store.snapshot();
  tracker_ = Tracker(load_set(snapshot, {tables::kConditions}));
  for (const auto& [id, condition] : tracker_.active()) marked_.insert(Subject::of(condition));

  histories_.clear();
  dependants_.clear();
  survey_ = Survey();
  name_clashes_.clear();
  examined_index_.reset();
  read_again_at_ = core_.loop.now();
  following_ = snapshot.restored_index();
  ++epoch_;
}

io::Task<Result<>> Monitor::examine_marked(std::stop_token stop) {
  std::set<Subject> subjects = std::exchange(marked_, {});
  for (Subject& due : tracker_.take_due(core_.loop.now())) subjects.insert(std::move(due));
  subjects.erase(Subject());

  while (!subjects.empty()) {
    STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held thread, co_await core_.long_lists.take({.stop = stop}));
    if (!ready() || stop.stop_requested()) co_return Error(Code::kCancelled, "the term has ended");

    std::vector<Examined> batch;
    while (!subjects.empty() && batch.size() < kSubjectsPerBatch) {
      Examined& one = batch.emplace_back();
      one.findings.subject = std::move(subjects.extract(subjects.begin()).value());
      if (auto kept = histories_.extract(one.findings.subject)) one.history = std::move(kept.mapped());
      one.owner = owner_of_silent_node(core_, one.findings.subject);
      one.history.active = tracker_.active_of(one.findings.subject);
      one.history.acls = core_.settings.acl.enabled ? rights::Acls::kOn : rights::Acls::kOff;
    }

    const state::Snapshot snapshot = core_.store.snapshot();
    const WallTime wall = core_.loop.wall();
    auto work = [&] { return examine_batch(snapshot, std::move(batch), wall); };
    std::vector<Examined> results = co_await io::run_blocking(core_.loop, std::move(work));

    examinations_ += results.size();
    for (Examined& one : results) {
      if (one.history.index != 0) histories_[one.findings.subject] = std::move(one.history);
      if (one.findings.depends_on_others) dependants_[one.findings.subject] = snapshot.index();
      else dependants_.erase(one.findings.subject);
      tracker_.update(std::move(one.findings), core_.loop.now(), wall);
    }
  }
  co_return Result<>();
}

void Monitor::Survey::update(const state::Snapshot& snapshot, const server::Changes& changes, WallTime now) {
  content.update(snapshot, changes);
  if (changes.has_keys(tables::kMachines) || changes.has_keys(tables::kRollouts) || changes.has_keys(tables::kImages) ||
      changes.has_keys(tables::kRolloutSettings))
    machines_behind = examine_machines_behind(snapshot);

  if (changes.has_keys(tables::kCatalogSettings)) names_index.reset();
  for (const std::string& key : changes.keys(state::Table::kJobs)) {
    if (on_host.update(snapshot, state::JobName::of_key(key))) names_index.reset();
  }

  const auto may_matter = [&](const std::string& id) {
    const auto row = tables::kCertificateExpiries.find(snapshot, id);
    return !certificates.empty() || (row && row->warn_from() <= now.unix_ns);
  };
  if (std::ranges::any_of(changes.keys(tables::kCertificateExpiries), may_matter))
    certificates = server::expiring_certificates(snapshot, now);
}

void Monitor::Survey::refresh(const state::Snapshot& snapshot, WallTime now) {
  certificates = server::expiring_certificates(snapshot, now);
  channel_problem = rollout::describe_channel(snapshot, now).problem();
  machines_behind = examine_machines_behind(snapshot);
}

io::Task<Result<>> Monitor::update_survey(server::DutyPass& pass) {
  const bool is_due = core_.loop.now() >= read_again_at_;
  if (is_due) read_again_at_ = core_.loop.now() + std::chrono::minutes(1);
  if (!is_due && pass.changes.keys_by_table.empty()) co_return Result<>();

  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held thread, co_await core_.long_lists.take({.stop = pass.stop}));
  auto work = [&, snapshot = core_.store.snapshot(), now = core_.loop.wall()] {
    survey_.update(snapshot, pass.changes, now);
    if (is_due) survey_.refresh(snapshot, now);
    return Result<>();
  };
  co_return co_await io::run_blocking(core_.loop, std::move(work));
}

void Monitor::update_cluster() {
  const state::Snapshot snapshot = core_.store.snapshot();
  const MonoTime now = core_.loop.now();
  const WallTime wall = core_.loop.wall();

  if (snapshot.item_index(tables::kServices) != 0 && survey_.names_index != core_.services().shared_index()) {
    survey_.names_index = core_.services().shared_index();
    name_clashes_ = server::name_clashes(core_.services(), survey_.on_host);
  }

  const std::vector<server::MemberHealth> members = members_();
  Findings findings = examine_cluster(snapshot, members, survey_.certificates, wall);
  examine_elections(elections_, now, findings);
  if (!exposure_.empty())
    findings.add(kClusterOpen, "", {exposure_, "turn on ACLs and TLS, as docs/reference/manual-setup.md says"});
  findings.found.insert(survey_.machines_behind.found.begin(), survey_.machines_behind.found.end());
  add_name_clashes(name_clashes_, findings);
  examine_cluster_backups(snapshot, members.size(), findings);
  add_missing_content(survey_.content.causes(), findings);
  if (!survey_.channel_problem.empty())
    findings.add(kChannelFailing, "",
                 {"machines get no updates: " + survey_.channel_problem, "see " + steps::channel_status()});
  tracker_.update(std::move(findings), now, wall);
}

io::Task<void> Monitor::run(std::stop_token stop) {
  io::Scope duties(core_.loop);
  duties.spawn(core_.duties.run(server::Duty::kConditions, std::bind_front(&Monitor::examine, this), stop,
                                [this] { following_.reset(); }));
  duties.spawn(
      core_.duties.run(server::Duty::kStoredConditions, std::bind_front(&Monitor::store_conditions, this), stop));
  co_await duties.join();
}

io::Task<endpoint::Outcome<>> Monitor::examine(server::DutyPass& pass) {
  if (pass.changes.is_full) begin_epoch();

  // These steps fail only at the end of a term, and the next begins with a full pass.
  const MonoTime began = core_.loop.now();
  const uint64_t index = core_.duties.changed_at(server::Duty::kConditions);
  STEPPE_CO_TRY_VOID(co_await update_survey(pass));
  update_cluster();
  STEPPE_CO_TRY_VOID(co_await mark_changes(pass));
  mark_dependants();
  STEPPE_CO_TRY_VOID(co_await examine_marked(pass.stop));
  examined_index_ = index;

  examined_.pulse();
  core_.duties.wake(server::Duty::kStoredConditions);
  core_.duties.wake(server::Duty::kNotifications);

// A reader that waits skips the gathering, but not the rest.
  pass.rest = std::min((core_.loop.now() - began) * kRestPerWork, kMaxRest);
  co_return endpoint::Outcome<>();
}

io::Task<endpoint::Outcome<>> Monitor::store_conditions(server::DutyPass&) {
  if (!ready()) co_return endpoint::Outcome<>();

  // After a failure it is unknown what was written, so all rows are compared.
  const uint64_t epoch = epoch_;
  const bool is_in_step = std::exchange(stored_epoch_, 0) == epoch;
  const std::set<std::string> changed = tracker_.take_changed();
  if (is_in_step) STEPPE_CO_TRY_VOID(co_await store_some(core_, {tables::kConditions}, tracker_.active(), changed));
  else STEPPE_CO_TRY_VOID(co_await store_set(core_, {tables::kConditions}, tracker_.active()));

  stored_epoch_ = epoch;
  co_return endpoint::Outcome<>();
}

io::Task<void> Monitor::catch_up(io::Deadline deadline) {
  const uint64_t wanted = core_.duties.changed_at(server::Duty::kConditions);
  while (core_.leader && (!ready() || examined_index_ < wanted)) {
    core_.duties.hurry(server::Duty::kConditions);
    if (!(co_await examined_.wait(deadline)).ok()) co_return;
  }
}

void Monitor::report(const telemetry::LabelPairs& labels, telemetry::Report& out) const {
  if (!ready()) return;
  const auto labelled = [&](telemetry::LabelPairs own) {
    own.insert(own.end(), labels.begin(), labels.end());
    return telemetry::make_labels(std::move(own));
  };

  std::map<std::string_view, double> by_kind;
  std::map<telemetry::LabelPairs, double> by_job;
  for (const auto& [id, one] : tracker_.active()) {
    ++by_kind[one.kind()];
    for (const std::string& job : jobs_concerned(one))
      ++by_job[{{"kind", one.kind()}, {"severity", one.severity()}, {"namespace", one.namespace_()}, {"job", job}}];
  }

  for (const Kind& kind : kKinds) {
    out.gauge("steppe.conditions",
              labelled({{"kind", std::string(kind.name)}, {"severity", std::string(kind.severity)}}),
              by_kind[kind.name]);
  }
  for (const auto& [own, count] : by_job) out.gauge("steppe.job.conditions", labelled(own), count);
}

}  // namespace steppe::conditions
