#pragma once

// The metrics without labels: one row each. Those with labels are added to a Report (report.h).
// X(Enumerator, kind, "name", "help"). Names are Nomad's where it has the metric.
// A gauge shows its last value; a counter counts events; a sample collects values (milliseconds for durations).

// clang-format off
#define STEPPE_TELEMETRY_METRICS(X) \
  X(BrokerReady, kGauge, "nomad.nomad.broker.total_ready", "Evaluations ready to be processed") \
  X(BrokerUnacked, kGauge, "nomad.nomad.broker.total_unacked", "Evaluations handed out and not yet acknowledged") \
  X(BrokerPending, kGauge, "nomad.nomad.broker.total_pending", "Evaluations behind another of their job") \
  X(BrokerWaiting, kGauge, "nomad.nomad.broker.total_waiting", "Evaluations that wait for their time") \
  X(BrokerCancelable, kGauge, "nomad.nomad.broker.total_cancelable", "Superseded evaluations not yet marked canceled") \
  X(BrokerFailed, kGauge, "nomad.nomad.broker._failed_ready", "Evaluations that reached their delivery limit") \
  X(BrokerRefused, kCounter, "nomad.nomad.broker.refused", "Evaluations refused because the broker was full") \
  X(BlockedTotal, kGauge, "nomad.nomad.blocked_evals.total_blocked", "Evaluations that wait for capacity") \
  X(BlockedEscaped, kGauge, "nomad.nomad.blocked_evals.total_escaped", "Blocked evaluations that any node may unblock") \
  X(PlanQueueDepth, kGauge, "nomad.nomad.plan.queue_depth", "Plans that wait for the applier") \
  X(PlanEvaluate, kSample, "nomad.nomad.plan.evaluate", "Time to check a plan against the state") \
  X(PlanApply, kSample, "nomad.nomad.plan.apply", "Time to commit a plan") \
  X(PlanWait, kSample, "nomad.nomad.plan.wait_for_index", "Time a plan waited for an overlapping one before it") \
  X(PlanNodeRejected, kCounter, "nomad.nomad.plan.node_rejected", "Nodes whose part of a plan was refused") \
  X(PlanRefused, kCounter, "nomad.nomad.plan.refused", "Plans refused because the queue was full or their evaluation was not held") \
  X(WorkerInvoke, kSample, "nomad.nomad.worker.invoke_scheduler", "Time of one scheduling attempt") \
  X(WorkerDequeue, kCounter, "nomad.nomad.worker.dequeue_eval", "Evaluations taken from the broker") \
  X(WorkerAck, kCounter, "nomad.nomad.worker.send_ack", "Evaluations acknowledged") \
  X(WorkerNack, kCounter, "nomad.nomad.worker.send_nack", "Evaluations given back") \
  X(FsmApply, kSample, "nomad.nomad.fsm.apply", "Time to apply one log entry") \
  X(RaftPropose, kSample, "nomad.nomad.raft.commit_time", "Time from proposal to applied") \
  X(HeartbeatActive, kGauge, "nomad.nomad.heartbeat.active", "Nodes with a heartbeat timer") \
  X(HeartbeatMissed, kCounter, "nomad.nomad.heartbeat.invalidate", "Nodes that missed their heartbeat") \
  X(NodesSuspected, kGauge, "nomad.nomad.heartbeat.suspected", "Ready nodes that no server hears") \
  X(CertificateLeft, kGauge, "nomad.agent.tls.cert.expiration_seconds", "Seconds until the agent's certificate or its authority expires") \
  X(CertificateExpiring, kGauge, "steppe.agent.tls.cert.expiring", "1 when that certificate should have been replaced by now") \
  X(ChannelFailing, kGauge, "steppe.channel.failing", "1 on the leader while its channel has an error or an expired index") \
  X(PeersRefused, kCounter, "nomad.nomad.rpc.refused", "Connections of other agents that were refused, or broke the protocol") \
  X(GossipRefused, kCounter, "nomad.serf.refused", "Gossip datagrams that were cut, changed, replayed or of another key") \
  X(ClientUpdates, kCounter, "nomad.nomad.client.update_alloc", "Allocation updates received from nodes") \
  X(BlockingQueries, kGauge, "nomad.nomad.rpc.query.blocking", "Blocking queries that wait") \
  X(RpcRequest, kCounter, "nomad.nomad.rpc.request", "Calls that reached this agent, over HTTP or RPC") \
  X(HttpRequest, kCounter, "nomad.nomad.http.request", "HTTP requests") \
  X(GcEvals, kCounter, "nomad.nomad.core.gc_evals", "Evaluations removed by garbage collection") \
  X(GcAllocs, kCounter, "nomad.nomad.core.gc_allocs", "Allocations removed by garbage collection")
// clang-format on
