#include "agent/routes/metrics_endpoint.h"

#include <sys/utsname.h>

#include "agent/lib/resolver/resolver.h"
#include "agent/monitoring/metrics/cluster_metrics.h"
#include "agent/monitoring/metrics/data_metrics.h"
#include "agent/schema/agent.pb.h"
#include "agent/schema/codec.h"
#include "agent/schema/stats.pb.h"
#include "agent/server/core/core.h"
#include "init/io/host_address.h"

namespace steppe::agent {
namespace {

telemetry::LabelPairs host_label(const config::Telemetry& given, const std::string& node_name) {
  if (given.disable_hostname) return {};
  if (given.use_node_name && !node_name.empty()) return {{"host", node_name}};
  utsname system = {};
  uname(&system);
  return {{"host", system.nodename}};
}

}  // namespace

client::NodeSampler::Options sampler_options(const config::Telemetry& given, const std::string& node_name) {
  client::NodeSampler::Options options{.node_metrics = given.publish_node_metrics,
                                       .allocation_metrics = given.publish_allocation_metrics,
                                       .interval = given.collection_interval,
                                       .labels = host_label(given, node_name)};
  if (given.include_alloc_metadata_in_metrics) options.meta_keys = given.allowed_metadata_keys_in_metrics;
  return options;
}

MetricsEndpoint::MetricsEndpoint(const config::Telemetry& given, const std::string& node_name, Parts parts)
    : options_(given),
      labels_(host_label(given, node_name)),
      filter_{options_.prefix_filter, options_.filter_default},
      parts_(std::move(parts)) {
  parts_.dispatcher.add<endpoint::Method::kAgentMetrics>(
      parts_.loop, [this](const auto& request, const auto& call, auto& reply) { return answer(request, call, reply); });
}

MetricsEndpoint::Gathered MetricsEndpoint::gather() {
  const uint64_t calls = parts_.dispatcher.calls();
  parts_.registry.count(telemetry::Metric::kRpcRequest, calls - std::exchange(calls_counted_, calls));
  Gathered out;
  parts_.registry.report(out.registry);
  if (parts_.client) out.client = parts_.client();
  if (parts_.forwarding) parts_.forwarding(out.registry);
  if (parts_.link) parts_.link(out.link);
  if (server::Replica* replica = parts_.server; replica != nullptr && !replica->works_for_others()) {
    const server::ClusterMetricsOptions options{labels_, !options_.disable_dispatched_job_summary_metrics};
    server::report_raft(replica->metrics(), replica->members().voters.size(), options, out.server);
    server::report_duties(replica->core().duties, options, out.server);
    if (parts_.conditions) parts_.conditions(labels_, out.server);
    if (replica->leading()) {
      const state::Snapshot snapshot = replica->core().store.snapshot();
      server::report_cluster(snapshot, options, out.server);
      server::report_data_sets(snapshot, parts_.loop.wall(), labels_, out.server);
    }
  }
  return out;
}

io::Task<endpoint::Outcome<>> MetricsEndpoint::answer(const schema::AgentRequest& request, const endpoint::Call& call,
                                                      schema::AgentReply& reply) {
  // Nomad's series need no token. Steppe's own have tasks' numbers, and say which data is unprotected.
  telemetry::NameFilter filter = filter_;
  filter.only_nomads = !call.identity().allows(endpoint::Capability::kAgentRead, {});

  if (parts_.update_client) co_await parts_.update_client(parts_.loop);
  const Gathered gathered = gather();
  if (request.format() == "prometheus") {
    reply.set_content_type("text/plain; version=0.0.4");
    auto encode = [&] { return telemetry::prometheus_text(gathered.all(), filter); };
    reply.set_body(co_await io::run_blocking(parts_.loop, std::move(encode)));
  } else {
    auto encode = [&] {
      schema::MetricsSummary summary = parts_.registry.summary();
      telemetry::complete_summary({&gathered.server, &gathered.link, gathered.client.get()}, filter, summary);
      return schema::write_json(summary);
    };
    reply.set_content_type("application/json");
    reply.set_body(co_await io::run_blocking(parts_.loop, std::move(encode)));
  }
  co_return endpoint::Outcome<>();
}

void MetricsEndpoint::start(io::Scope& scope) {
  using Dialect = telemetry::StatsdEncoder::Dialect;
  if (!options_.statsd_address.empty()) {
    scope.spawn(send_to(options_.statsd_address, {Dialect::kPlain, {}}, scope.token()));
  }
  if (!options_.datadog_address.empty()) {
    scope.spawn(send_to(options_.datadog_address, {Dialect::kDatadog, options_.datadog_tags}, scope.token()));
  }
}

// The name is resolved each time: a collector is often a job itself, and moves.
io::Task<Result<>> MetricsEndpoint::send_once(const std::string& address, std::vector<std::string> datagrams,
                                              std::stop_token stop) {
  STEPPE_CO_TRY(const io::HostAddress host, io::HostAddress::parse(address, 8125));
  STEPPE_CO_TRY(const std::vector<io::Address> found,
                co_await resolver::resolve(parts_.loop, host.host, host.port, {.stop = stop}));
  const io::Address& to = found.front();
  STEPPE_CO_TRY(const auto socket, parts_.network.bind_datagram({.ip = to.ip.contains(':') ? "::" : "0.0.0.0"}));
  const io::Deadline deadline = io::Deadline::in(parts_.loop, std::chrono::seconds(5), std::move(stop));
  for (const std::string& datagram : datagrams) {
    STEPPE_CO_TRY_VOID(co_await socket->send(as_bytes(datagram), to, deadline));
  }
  co_return Result<>();
}

io::Task<void> MetricsEndpoint::send_to(std::string address, telemetry::StatsdEncoder encoder, std::stop_token stop) {
  bool failing = false;
  while (true) {
    const Result<> slept = co_await io::sleep_for(parts_.loop, options_.collection_interval, stop);
    if (!slept.ok()) co_return;
    std::vector<std::string> datagrams = encoder.encode(gather().all(), filter_);
    const Result<> sent = co_await send_once(address, std::move(datagrams), stop);
    if (!sent.ok() && !failing && !stop.stop_requested()) {
      parts_.logger.warn("metrics cannot be sent", {{"address", address}, {"error", sent.error()}});
    }
    failing = !sent.ok();
  }
}

}  // namespace steppe::agent
