#pragma once

#include "agent/raft/node.h"
#include "agent/server/core/leader_duty.h"
#include "agent/state/snapshot.h"
#include "agent/telemetry/report.h"

namespace steppe::server {

struct ClusterMetricsOptions {
  telemetry::LabelPairs labels;  // for every series
  bool dispatched_jobs = true;   // whether each dispatched job has summary series of its own
};

// Of every server.
void report_raft(const raft::NodeMetrics& raft, size_t voters, const ClusterMetricsOptions& options,
                 telemetry::Report& out);

// Of every server that has led.
void report_duties(const LeaderDuties& duties, const ClusterMetricsOptions& options, telemetry::Report& out);

// Jobs, nodes and the open rollout. Only the leader reports them, so that a sum over servers counts each once.
void report_cluster(const state::Snapshot& state, const ClusterMetricsOptions& options, telemetry::Report& out);

}  // namespace steppe::server
