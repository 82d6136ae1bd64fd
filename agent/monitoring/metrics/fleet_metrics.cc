#include "agent/monitoring/metrics/fleet_metrics.h"

#include "agent/schema/readings.pb.h"
#include "agent/telemetry/exposition.h"
#include "agent/telemetry/published/published_numbers.h"

namespace steppe::server {
namespace {

using telemetry::LabelPairs;

void report_fleet_card(const schema::CardReading& card, LabelPairs pairs, telemetry::Report& out) {
  pairs.insert(pairs.end(), {{"gpu", card.address()}, {"vendor", card.vendor()}, {"model", card.model()}});
  const telemetry::Labels labels = telemetry::make_labels(std::move(pairs));

  out.gauge("steppe.client.gpu.healthy", labels, card.fault().empty() ? 1 : 0);
  if (card.has_celsius()) out.gauge("steppe.client.gpu.temperature_celsius", labels, card.celsius());
  if (card.has_watts()) out.gauge("steppe.client.gpu.power_watts", labels, card.watts());
  if (card.has_fan_percent()) out.gauge("steppe.client.gpu.fan_percent", labels, card.fan_percent());
  if (card.has_fan_rpm()) out.gauge("steppe.client.gpu.fan_rpm", labels, card.fan_rpm());
  if (card.has_busy_percent()) out.gauge("steppe.client.gpu.utilization_percent", labels, card.busy_percent());
}

void report_fleet_task(const schema::FleetNodeReadings& node, const schema::TaskReading& task,
                       telemetry::ReportWithNumbers& out) {
  const LabelPairs pairs{{"job", task.job_id()}, {"task_group", task.group()}, {"alloc_id", task.alloc_id()},
                         {"task", task.task()},  {"namespace", task.space()},  {"node_id", node.id()},
                         {"host", node.name()}};
  const telemetry::Labels labels = telemetry::make_labels(pairs);

  out.gauge("nomad.client.allocs.cpu.total_ticks", labels, static_cast<double>(task.cpu_mhz()));
  out.gauge("nomad.client.allocs.memory.usage", labels, static_cast<double>(task.memory_bytes()));
  out.counter("nomad.client.allocs.restart", labels, static_cast<double>(task.restarts()));
  for (const schema::PublishedNumber& number : task.numbers()) out.add(number, pairs);
}

void report_fleet_node(const schema::FleetNodeReadings& node, telemetry::ReportWithNumbers& out) {
  const LabelPairs pairs{{"node_id", node.id()},
                         {"datacenter", node.datacenter()},
                         {"node_class", node.node_class().empty() ? "none" : node.node_class()},
                         {"node_pool", node.node_pool()},
                         {"host", node.name()}};
  const auto gauge = [&out, labels = telemetry::make_labels(pairs)](std::string_view name, auto value) {
    out.gauge(name, labels, static_cast<double>(value));
  };
  gauge("steppe.node.up", node.up() ? 1 : 0);
  if (!node.up()) return;

  const schema::NodeReadings& readings = node.readings();
  gauge("steppe.node.readings_age_seconds", Duration(node.age()) / std::chrono::seconds(1));
  gauge("nomad.client.uptime", readings.uptime_s());
  gauge("nomad.client.host.cpu.total_ticks", readings.cpu_mhz());
  gauge("nomad.client.host.memory.used", readings.memory_used_bytes());
  gauge("nomad.client.host.memory.total", readings.memory_total_bytes());
  if (readings.disk_total_bytes() > 0) {
    gauge("nomad.client.host.disk.used", readings.disk_used_bytes());
    gauge("nomad.client.host.disk.size", readings.disk_total_bytes());
  }

  for (const schema::CardReading& card : readings.cards()) report_fleet_card(card, pairs, out);
  for (const schema::TaskReading& task : readings.tasks()) report_fleet_task(node, task, out);
}

}  // namespace

std::string fleet_metrics_text(const schema::FleetReadingsReply& fleet) {
  telemetry::ReportWithNumbers report;
  for (const schema::FleetNodeReadings& node : fleet.nodes()) report_fleet_node(node, report);
  return telemetry::prometheus_text({&report}, {});
}

}  // namespace steppe::server
