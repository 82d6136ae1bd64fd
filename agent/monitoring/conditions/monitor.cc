#include "agent/monitoring/conditions/monitor.h"

#include <algorithm>

#include "agent/model/agent_ports.h"
#include "agent/monitoring/conditions/backup_conditions.h"
#include "agent/monitoring/conditions/cluster_conditions.h"
#include "agent/monitoring/conditions/content_conditions.h"
#include "agent/monitoring/conditions/home_conditions.h"
#include "agent/monitoring/conditions/image_conditions.h"
#include "agent/monitoring/conditions/name_conditions.h"
#include "agent/monitoring/conditions/standby_conditions.h"
#include "agent/monitoring/conditions/stored_set.h"
#include "agent/os/rollout/channel_state.h"
#include "agent/os/rollout/rows.h"
#include "agent/schema/backup_repositories.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/server/access/acl_records.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/nodes/absent_nodes.h"
#include "agent/server/nodes/member_nodes.h"
#include "agent/server/restarts/restart_rules.h"
#include "agent/server/rights/denial_rows.h"
#include "agent/server/services/service_rows.h"
#include "agent/state/edge/edge_nodes.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "init/base/text.h"
#include "init/io/backoff.h"

namespace steppe::conditions {
namespace {

constexpr Duration kMaxRest = std::chrono::seconds(1);
constexpr int kRestPerWork = 10;  // a busy cluster gives a tenth of a thread to conditions
constexpr size_t kSubjectsPerBatch = 128;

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

std::string_view agent_ports_of(const state::Snapshot& snapshot, const NodeId& id) {
  const auto node = snapshot.node(id);
  return node ? state::node_attribute(*node, model::kAgentPortsAttribute) : std::string_view();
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

Monitor::Monitor(server::Core& core, Members members) : core_(core), members_(std::move(members)) {
  core_.observer = std::bind_front(&Monitor::applied, this);
}

Monitor::~Monitor() { core_.observer = nullptr; }

void Monitor::mark_job(const state::Snapshot& snapshot, std::string_view space, std::string_view id) {
  if (last_job_.id == id && last_job_.space == space) return;
  last_job_ = Subject::job(space, id);

  const auto job = snapshot.job(space, id);
  const bool is_run = job && !job->parent_id().empty() && !job->periodic() && snapshot.job(space, job->parent_id());
  if (is_run) marked_.insert(Subject::job(space, job->parent_id()));
  // A run has conditions of its own from the time when its parent was purged.
  if (!is_run || !tracker_.active_of(last_job_).empty()) marked_.insert(last_job_);
}

void Monitor::mark(const state::Snapshot& snapshot, const state::Change& change) {
  const auto mark_owner = [&](const auto& row) {
    if (row) mark_job(snapshot, row->ns(), row->job_id());
  };
  const std::string_view key = change.key;
  const std::string_view head = key.substr(0, key.find('\0')), tail = key.substr(key.find('\0') + 1);

  switch (change.table) {
    case state::Table::kNodes:
      marked_.insert(Subject::node(change.id.text()));
      for (const schema::Home& home : volumes::homes_on(snapshot, change.id.text())) {
        if (!home.job_id().empty()) mark_job(snapshot, home.namespace_(), home.job_id());
      }
      break;
    case state::Table::kJobs: mark_job(snapshot, head, tail); break;
    case state::Table::kAllocs: mark_owner(snapshot.alloc(AllocId(change.id))); break;
    case state::Table::kEvals: mark_owner(snapshot.eval(EvalId(change.id))); break;
    case state::Table::kDeployments: mark_owner(snapshot.deployment(DeploymentId(change.id))); break;
    case state::Table::kItems:
      if (head == tables::kServices) {
        if (const Result<AllocId> id = AllocId::parse(tail); id.ok()) mark_owner(snapshot.alloc(*id));
      } else if ((head == tables::kAbsentNodes || head == tables::kMachines) && !tail.empty()) {
        marked_.insert(Subject::node(std::string(tail)));
      } else if (head == tables::kBackupSettings) {
        snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
          marked_.insert(Subject::node(node.id().text()));
          return true;
        });
      } else if (head == tables::kBackupRepositories) {
        const auto row = tables::kBackupRepositories.find(snapshot, tail);
        if (row && !row->job_id().empty()) mark_job(snapshot, row->namespace_(), row->job_id());
      } else if (head == tables::kHomes || head == tables::kStandbys) {
        const std::vector<std::string_view> parts = split(tail, '\0');
        if (parts.size() == 3 && !parts[1].empty()) mark_job(snapshot, parts[0], parts[1]);
      } else if (head == tables::kJobDevices || head == tables::kJobReleases) {
        const std::vector<std::string_view> parts = split(tail, '\0');
        if (parts.size() >= 2) mark_job(snapshot, parts[0], parts[1]);
      } else if (head == tables::kAclPolicies || head == tables::kJobGrants) {
        snapshot.each_item(tables::kJobDenials, {}, state::Order::kForward, [&](const state::ItemView& item) {
          const std::string id(item.id());
          mark_job(snapshot, id.substr(0, id.find('/')), id.substr(id.find('/') + 1));
          return true;
        });
      } else if (head == tables::kMembers) {
        const server::StoredMember member = server::find_member(snapshot, tail);
        for (const std::string& id : member.row.node_ids()) marked_.insert(Subject::node(id));
      } else if (head == tables::kIntentions) {
        snapshot.each_job({}, state::Order::kForward, [&](const state::JobView& job) {
          if (job.status() != state::JobStatus::kDead) mark_job(snapshot, job.ns(), job.id());
          return true;
        });
      } else if ((head == tables::kJobRestarts || head == tables::kJobDenials || head == tables::kIngressRoutes) &&
                 tail.contains('/')) {
        mark_job(snapshot, tail.substr(0, tail.find('/')), tail.substr(tail.find('/') + 1));
      }
      break;
    default: break;
  }
}

void Monitor::applied(const state::Snapshot& before, const state::Snapshot& after, const state::Outcome& outcome) {
  if (!core_.leader || before.restored_index() != after.restored_index()) following_ = false;
  if (!following_) return;

  last_job_ = {};
  for (const state::Change& change : outcome.changes) {
    mark(change.kind == state::Change::Kind::kDelete ? before : after, change);
    if (change.table != state::Table::kNodes) continue;

    const NodeId node(change.id);
    if (agent_ports_of(before, node) == agent_ports_of(after, node)) continue;
    for (const state::AllocView& alloc : after.allocs_by_node(node)) mark_job(after, alloc.ns(), alloc.job_id());
  }
  if (marked_.empty()) return;

  marked_index_ = after.index();
  core_.duties.wake(server::Duty::kConditions);
}

void Monitor::begin_epoch() {
  const state::Snapshot snapshot = core_.store.snapshot();
  tracker_ = Tracker(load_set(snapshot, {tables::kConditions}));
  histories_.clear();
  last_job_ = {};

  for (const auto& [id, condition] : tracker_.active()) marked_.insert(Subject::of(condition));
  snapshot.each_job({}, state::Order::kForward, [&](const state::JobView& job) {
    mark_job(snapshot, job.ns(), job.id());
    return true;
  });
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    marked_.insert(Subject::node(node.id().text()));
    return true;
  });

  marked_index_ = snapshot.index();
  examined_index_ = 0;
  read_again_at_ = core_.loop.now();
  following_ = true;
  ++epoch_;
}

io::Task<void> Monitor::examine_marked(std::stop_token stop) {
  const uint64_t index = marked_index_;
  std::set<Subject> subjects = std::exchange(marked_, {});
  for (Subject& due : tracker_.take_due(core_.loop.now())) subjects.insert(std::move(due));
  subjects.erase(Subject());

  while (!subjects.empty() && ready()) {
    const Result<io::Permits::Held> thread = co_await core_.long_lists.take({.stop = stop});
    if (!thread.ok() || stop.stop_requested()) co_return;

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
      tracker_.update(std::move(one.findings), core_.loop.now(), wall);
    }
  }

  if (subjects.empty()) examined_index_ = index;
  else following_ = false;
}

void Monitor::update_cluster() {
  const state::Snapshot snapshot = core_.store.snapshot();
  const MonoTime now = core_.loop.now();
  const WallTime wall = core_.loop.wall();

  // These read a row for each agent or job, which is too much for every pass.
  const bool due = now >= read_again_at_;
  const uint64_t index = snapshot.item_index(tables::kCertificateExpiries);
  if (std::exchange(certificates_index_, index) != index || due)
    certificates_ = server::expiring_certificates(snapshot, wall);
  if (due) {
    channel_problem_ = rollout::describe_channel(snapshot, wall).problem();
    has_unpinned_tags_ = has_unpinned_tags(snapshot);
    read_again_at_ = now + std::chrono::minutes(1);
  }
  const uint64_t content_index =
      std::max(snapshot.item_index(tables::kContentBlobs), snapshot.item_index(tables::kContentTags));
  if (std::exchange(content_index_, content_index) != content_index) missing_content_ = missing_content(snapshot);
  const uint64_t names_index =
      std::max({snapshot.item_index(tables::kServices), snapshot.item_index(tables::kCatalogSettings),
                snapshot.table_index(state::Table::kJobs)});
  if (snapshot.item_index(tables::kServices) != 0 && (std::exchange(names_index_, names_index) != names_index || due))
    name_clashes_ = server::name_clashes(snapshot, core_.services());

  Findings findings = examine_cluster(snapshot, members_(), certificates_, wall);
  examine_elections(elections_, now, findings);
  examine_home_settings(snapshot, findings);
  if (has_unpinned_tags_) examine_image_settings(snapshot, findings);
  examine_standby_settings(snapshot, findings);
  add_name_clashes(name_clashes_, findings);
  examine_cluster_backups(snapshot, findings);
  add_missing_content(missing_content_, findings);
  if (!channel_problem_.empty())
    findings.add(kChannelFailing, "",
                 {"machines get no updates: " + channel_problem_, "see " + steps::channel_status()});
  tracker_.update(std::move(findings), now, wall);
}

io::Task<void> Monitor::run(std::stop_token stop) {
  io::Scope duties(core_.loop);
  duties.spawn(core_.duties.run(server::Duty::kConditions, std::bind_front(&Monitor::examine, this), stop,
                                [this] { following_ = false; }));
  duties.spawn(
      core_.duties.run(server::Duty::kStoredConditions, std::bind_front(&Monitor::store_conditions, this), stop));
  co_await duties.join();
}

io::Task<endpoint::Outcome<>> Monitor::examine(server::DutyPass& pass) {
  if (!following_) begin_epoch();

  const MonoTime began = core_.loop.now();
  update_cluster();
  co_await examine_marked(pass.stop);

  examined_.pulse();
  core_.duties.wake(server::Duty::kStoredConditions);
  core_.duties.wake(server::Duty::kNotifications);

// A reader that waits skips the gathering, but not the rest.
  pass.rest = std::min((core_.loop.now() - began) * kRestPerWork, kMaxRest);
  co_return endpoint::Outcome<>();
}

io::Task<endpoint::Outcome<>> Monitor::store_conditions(server::DutyPass&) {
  const std::pair wanted{epoch_, tracker_.version()};
  if (!ready() || stored_ == wanted) co_return endpoint::Outcome<>();

  STEPPE_CO_TRY_VOID(co_await store_set(core_, {tables::kConditions}, tracker_.active()));
  stored_ = wanted;
  co_return endpoint::Outcome<>();
}

io::Task<void> Monitor::catch_up(io::Deadline deadline) {
  const uint64_t wanted = marked_index_;
  while (core_.leader && (!following_ || examined_index_ < wanted)) {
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
