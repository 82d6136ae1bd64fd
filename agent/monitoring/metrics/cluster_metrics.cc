#include "agent/monitoring/metrics/cluster_metrics.h"

#include <map>

#include "agent/os/rollout/rows.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/rollout.pb.h"

namespace steppe::server {
namespace {

using telemetry::Labels;
using telemetry::Report;

Labels labels_with(const ClusterMetricsOptions& options, telemetry::LabelPairs own = {}) {
  own.insert(own.end(), options.labels.begin(), options.labels.end());
  return telemetry::make_labels(std::move(own));
}

void report_summary(const state::JobView& job, const ClusterMetricsOptions& options, Report& out) {
  const schema::JobSummary summary = job.summary();
  for (const auto& [group, counts] : summary.summary()) {
    telemetry::LabelPairs pairs{
        {"job", std::string(job.id())}, {"task_group", group}, {"namespace", std::string(job.ns())}};
    if (!job.parent_id().empty()) pairs.emplace_back("parent_id", job.parent_id());
    const auto gauge = [&out, labels = labels_with(options, std::move(pairs))](std::string_view name, int64_t value) {
      out.gauge(name, labels, static_cast<double>(value));
    };
    gauge("nomad.nomad.job_summary.queued", counts.queued());
    gauge("nomad.nomad.job_summary.starting", counts.starting());
    gauge("nomad.nomad.job_summary.running", counts.running());
    gauge("nomad.nomad.job_summary.complete", counts.complete());
    gauge("nomad.nomad.job_summary.failed", counts.failed());
    gauge("nomad.nomad.job_summary.lost", counts.lost());
    gauge("nomad.nomad.job_summary.unknown", counts.unknown());
  }
}

void report_jobs(const state::Snapshot& state, const ClusterMetricsOptions& options, Report& out) {
  std::map<state::JobStatus, double> jobs;
  state.each_job({}, state::Order::kForward, [&](const state::JobView& job) {
    ++jobs[job.status()];
    const bool dispatched = !job.parent_id().empty() && job.id().contains("/dispatch-");
    if (options.dispatched_jobs || !dispatched) report_summary(job, options, out);
    return true;
  });
  const Labels labels = labels_with(options);
  out.gauge("nomad.nomad.job_status.pending", labels, jobs[state::JobStatus::kPending]);
  out.gauge("nomad.nomad.job_status.running", labels, jobs[state::JobStatus::kRunning]);
  out.gauge("nomad.nomad.job_status.dead", labels, jobs[state::JobStatus::kDead]);
}

void report_nodes(const state::Snapshot& state, const ClusterMetricsOptions& options, Report& out) {
  std::map<std::string, double> nodes{{"ready", 0}, {"ineligible", 0}, {"down", 0}};
  state.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    const bool ineligible = node.status() == state::NodeStatus::kReady && !node.eligible();
    ++nodes[ineligible ? "ineligible" : std::string(state::text(node.status()))];
    return true;
  });
  for (const auto& [status, count] : nodes)
    out.gauge("steppe.nodes", labels_with(options, {{"status", status}}), count);
}

void report_rollout(const state::Snapshot& state, const ClusterMetricsOptions& options, Report& out) {
  const std::optional<schema::Rollout> open = rollout::open_rollout(state);
  const Labels labels = labels_with(options);
  out.gauge("steppe.rollout.open", labels, open ? 1 : 0);
  out.gauge("steppe.rollout.paused", labels, open && open->status() == "paused" ? 1 : 0);
  if (!open) return;
  std::map<std::string, double> nodes;
  for (const schema::RolloutNode& node : rollout::stored_members(state, open->id())) ++nodes[node.state()];
  for (const auto& [name, count] : nodes) {
    out.gauge("steppe.rollout.nodes", labels_with(options, {{"version", open->version()}, {"state", name}}), count);
  }
}

}  // namespace

void report_raft(const raft::NodeMetrics& raft, size_t voters, const ClusterMetricsOptions& options, Report& out) {
  const auto gauge = [&out, labels = labels_with(options)](std::string_view name, uint64_t value) {
    out.gauge(name, labels, static_cast<double>(value));
  };
  gauge("nomad.raft.appliedIndex", raft.applied);
  gauge("nomad.raft.lastIndex", raft.engine.last_index);
  gauge("nomad.raft.peers", voters);
  gauge("steppe.raft.term", raft.engine.term);
  gauge("steppe.raft.leader", raft.engine.role == raft::Role::kLeader ? 1 : 0);
  gauge("steppe.raft.pending_proposals", raft.pending);
}

void report_duties(const LeaderDuties& duties, const ClusterMetricsOptions& options, telemetry::Report& out) {
  for (const LeaderDuties::Totals& duty : duties.totals()) {
    telemetry::LabelPairs pairs = options.labels;
    pairs.emplace_back("duty", duty.name);
    const telemetry::Labels labels = telemetry::make_labels(std::move(pairs));

    out.counter("steppe.leader.duty.passes", labels, static_cast<double>(duty.passes));
    out.counter("steppe.leader.duty.failures", labels, static_cast<double>(duty.failures));
    out.counter("steppe.leader.duty.seconds", labels, std::chrono::duration<double>(duty.time).count());
  }
}

void report_cluster(const state::Snapshot& state, const ClusterMetricsOptions& options, Report& out) {
  report_jobs(state, options, out);
  report_nodes(state, options, out);
  report_rollout(state, options, out);
}

}  // namespace steppe::server
