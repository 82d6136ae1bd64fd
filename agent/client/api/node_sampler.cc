#include "agent/client/api/node_sampler.h"

#include <algorithm>

#include "agent/client/context/tick.h"
#include "agent/client/hardware/hardware_watch.h"
#include "agent/schema/agent.pb.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/schema/stats.pb.h"
#include "drivers/api/device_host.h"

namespace steppe::client {
namespace {

using telemetry::Labels;
using telemetry::Report;

constexpr double kBytesPerMiB = 1 << 20;
// A node with many tasks is sampled less often: the pause is at least this many times as long as the sample took.
constexpr int kPauseFactor = 10;
constexpr size_t kMostAllocsOnDemand = 100, kTasksInStep = 50;

bool task_runs(const std::unique_ptr<TaskRunner>& task) { return task->snapshot().state() == "running"; }

void report_gpu(const drivers::Device& device, const Labels& labels, Report& out) {
  const drivers::GpuReading& gpu = device.reading;
  out.gauge("steppe.client.gpu.healthy", labels, device.fault.empty() ? 1 : 0);
  if (gpu.fan_percent) out.gauge("steppe.client.gpu.fan_percent", labels, *gpu.fan_percent);
  if (gpu.used_mib) out.gauge("steppe.client.gpu.memory_used_bytes", labels, *gpu.used_mib * (1 << 20));
  if (gpu.celsius) out.gauge("steppe.client.gpu.temperature_celsius", labels, *gpu.celsius);
  if (gpu.watts) out.gauge("steppe.client.gpu.power_watts", labels, *gpu.watts);
  if (gpu.fan_rpm) out.gauge("steppe.client.gpu.fan_rpm", labels, *gpu.fan_rpm);
  if (gpu.busy_percent) out.gauge("steppe.client.gpu.utilization_percent", labels, *gpu.busy_percent);
}

void report_drive(const health::DriveHealth& drive, const Labels& labels, Report& out) {
  out.gauge("steppe.client.drive.healthy", labels, drive.state == health::DriveState::kOk ? 1 : 0);
  if (drive.wear_percent) out.gauge("steppe.client.drive.wear_percent", labels, *drive.wear_percent);
  if (drive.celsius) out.gauge("steppe.client.drive.temperature_celsius", labels, *drive.celsius);
}

void report_usage(const drivers::TaskStats& stats, const schema::CpuStats& cpu, const Labels& labels, Report& out) {
  const auto memory = [&](std::string_view name, const std::optional<Bytes>& bytes) {
    if (bytes) out.gauge(name, labels, static_cast<double>(bytes->count));
  };
  memory("nomad.client.allocs.memory.rss", stats.memory_rss);
  memory("nomad.client.allocs.memory.cache", stats.memory_cache);
  memory("nomad.client.allocs.memory.swap", stats.memory_swap);
  // Without a memory controller only the resident size is known.
  memory("nomad.client.allocs.memory.usage", stats.memory_usage ? stats.memory_usage : stats.memory_rss);
  memory("nomad.client.allocs.memory.max_usage", stats.memory_max_usage);
  if (stats.cpu_total_ns) {
    out.gauge("nomad.client.allocs.cpu.total_percent", labels, cpu.percent());
    out.gauge("nomad.client.allocs.cpu.user", labels, cpu.user_mode());
    out.gauge("nomad.client.allocs.cpu.system", labels, cpu.system_mode());
    out.gauge("nomad.client.allocs.cpu.total_ticks", labels, cpu.total_ticks());
  }
  if (stats.throttled_periods) {
    out.gauge("nomad.client.allocs.cpu.throttled_periods", labels, static_cast<double>(cpu.throttled_periods()));
    out.gauge("nomad.client.allocs.cpu.throttled_time", labels, static_cast<double>(cpu.throttled_time()));
  }
}

void report_task_state(const schema::Allocation& alloc, const TaskRunner& task, const Labels& labels, Report& out) {
  const TaskSnapshot& state = task.snapshot();
  const bool dead = state.phase == TaskPhase::kDead;
  out.counter("nomad.client.allocs.restart", labels, static_cast<double>(state.restarts));
  out.counter("nomad.client.allocs.failed", labels, state.failed ? 1 : 0);
  out.counter("nomad.client.allocs.complete", labels, dead && !state.failed ? 1 : 0);
  const auto found = alloc.allocated_resources().tasks().find(task.name());
  if (dead || found == alloc.allocated_resources().tasks().end()) return;
  if (state.is_paused()) out.gauge("steppe.task.paused", labels, 1);
  const auto& memory = found->second.memory();
  out.gauge("nomad.client.allocs.cpu.allocated", labels, static_cast<double>(found->second.cpu().cpu_shares()));
  out.gauge("nomad.client.allocs.memory.allocated", labels, static_cast<double>(memory.memory_mb()) * kBytesPerMiB);
  if (memory.memory_max_mb() <= 0) return;
  out.gauge("nomad.client.allocs.memory.max_allocated", labels,
            static_cast<double>(memory.memory_max_mb()) * kBytesPerMiB);
}

// The task's metadata wins over its group's, and that over the job's.
const std::string* find_meta(const schema::Allocation& alloc, const std::string& task_name, const std::string& key) {
  const std::string* value = nullptr;
  const auto look = [&](const auto& meta) {
    if (const auto found = meta.find(key); found != meta.end()) value = &found->second;
  };
  look(alloc.job().meta());
  for (const schema::TaskGroup& group : alloc.job().task_groups()) {
    if (group.name() != alloc.task_group()) continue;
    look(group.meta());
    for (const schema::Task& task : group.tasks()) {
      if (task.name() == task_name) look(task.meta());
    }
  }
  return value;
}

}  // namespace

std::shared_ptr<const Report> NodeSampler::report() const {
  const std::lock_guard lock(mutex_);
  return report_;
}

Labels NodeSampler::node_labels(telemetry::LabelPairs more) const {
  const schema::Node& node = client_.node();
  telemetry::LabelPairs pairs{{"node_id", node.id()},
                              {"datacenter", node.datacenter()},
                              {"node_class", node.node_class().empty() ? "none" : node.node_class()},
                              {"node_pool", node.node_pool().empty() ? "default" : node.node_pool()}};
  pairs.insert(pairs.end(), more.begin(), more.end());
  pairs.insert(pairs.end(), options_.labels.begin(), options_.labels.end());
  return telemetry::make_labels(std::move(pairs));
}

Labels NodeSampler::task_labels(const schema::Allocation& alloc, const std::string& task) const {
  telemetry::LabelPairs pairs{{"job", alloc.job().name()},
                              {"task_group", alloc.task_group()},
                              {"alloc_id", alloc.id()},
                              {"task", task},
                              {"namespace", alloc.namespace_()}};
  if (!alloc.job().parent_id().empty()) pairs.emplace_back("parent_id", alloc.job().parent_id());
  pairs.insert(pairs.end(), options_.labels.begin(), options_.labels.end());
  for (const std::string& key : options_.meta_keys) {
    if (const std::string* value = find_meta(alloc, task, key)) pairs.emplace_back(key, *value);
  }
  return telemetry::make_labels(std::move(pairs));
}

io::Task<void> NodeSampler::sample_host(Report& out) {
  HostReading reading;
  if (options_.node_metrics) reading = co_await host_reader_.read(client_.alloc_dir());
  else reading.sample = host_reader_.sample();

  schema::HostStats host;
  const auto& processors = client_.node().node_resources().cpu();
  const auto total_mhz = static_cast<double>(processors.cpu_shares());
  meter_.set_mhz(total_mhz / std::max(1.0, static_cast<double>(processors.total_cpu_cores())));
  host_stats(reading.sample, host_before_, total_mhz, host);
  host_before_ = std::move(reading.sample);
  host_history_.add(client_.loop().wall(), host.cpu_ticks_consumed(), host.memory().used());
  host_now_.set_uptime_s(host.uptime());
  host_now_.set_cpu_mhz(static_cast<uint64_t>(std::max(0.0, host.cpu_ticks_consumed())));
  host_now_.set_memory_used_bytes(host.memory().used());
  host_now_.set_memory_total_bytes(host.memory().total());

  const Labels node = node_labels();
  out.gauge("nomad.client.uptime", node, static_cast<double>(host.uptime()));
  if (!options_.node_metrics) co_return;
  out.gauge("nomad.client.host.memory.total", node, static_cast<double>(host.memory().total()));
  out.gauge("nomad.client.host.memory.available", node, static_cast<double>(host.memory().available()));
  out.gauge("nomad.client.host.memory.used", node, static_cast<double>(host.memory().used()));
  out.gauge("nomad.client.host.memory.free", node, static_cast<double>(host.memory().free()));
  for (const schema::HostCPUStats& cpu : host.cpu()) {
    const Labels labels = node_labels({{"cpu", cpu.cpu()}});
    out.gauge("nomad.client.host.cpu.total_percent", labels, cpu.total_percent());
    out.gauge("nomad.client.host.cpu.total_ticks", labels, cpu.total_ticks());
    out.gauge("nomad.client.host.cpu.user", labels, cpu.user());
    out.gauge("nomad.client.host.cpu.system", labels, cpu.system());
    out.gauge("nomad.client.host.cpu.idle", labels, cpu.idle());
  }
  for (const drivers::Device& gpu :
       client_.devices() == nullptr ? std::vector<drivers::Device>() : client_.devices()->devices()) {
    if (gpu.type != "gpu") continue;
    report_gpu(gpu, node_labels({{"gpu", gpu.address}, {"vendor", gpu.vendor}, {"model", gpu.name}}), out);
  }
  if (const HardwareWatch* hardware = client_.hardware_watch()) {
    for (const health::InspectedDrive& drive : hardware->last().drives)
      report_drive(drive.health, node_labels({{"drive", drive.name}, {"model", drive.model}}), out);
  }
  if (!reading.disk) co_return;
  const Labels disk = node_labels({{"disk", client_.alloc_dir()}});
  out.gauge("nomad.client.host.disk.size", disk, static_cast<double>(reading.disk->total));
  out.gauge("nomad.client.host.disk.used", disk, static_cast<double>(reading.disk->used));
  out.gauge("nomad.client.host.disk.available", disk, static_cast<double>(reading.disk->available));
  out.gauge("nomad.client.host.disk.used_percent", disk, reading.disk->used_percent);
  out.gauge("nomad.client.host.disk.inodes_percent", disk, reading.disk->inodes_used_percent);
}

void NodeSampler::count_allocations(Report& out) const {
  int64_t running = 0, pending = 0, terminal = 0, cpu = 0, memory = 0, disk = 0;
  for (const auto& [id, runner] : client_.allocs()) {
    if (runner->finished()) {
      ++terminal;
      continue;
    }
    ++(std::ranges::any_of(runner->tasks(), task_runs) ? running : pending);
    disk += runner->alloc().allocated_resources().shared().disk_mb();
    for (const auto& [name, task] : runner->alloc().allocated_resources().tasks()) {
      cpu += task.cpu().cpu_shares();
      memory += task.memory().memory_mb();
    }
  }
  const auto gauge = [&out, labels = node_labels()](std::string_view name, int64_t value) {
    out.gauge(name, labels, static_cast<double>(value));
  };
  gauge("nomad.client.allocations.running", running);
  gauge("nomad.client.allocations.pending", pending);
  gauge("nomad.client.allocations.terminal", terminal);
  if (!options_.node_metrics) return;
  const auto& has = client_.node().node_resources();
  const auto& reserved = client_.node().reserved_resources();
  gauge("nomad.client.allocated.cpu", cpu);
  gauge("nomad.client.allocated.memory", memory);
  gauge("nomad.client.allocated.disk", disk);
  gauge("nomad.client.unallocated.cpu", has.cpu().cpu_shares() - reserved.cpu().cpu_shares() - cpu);
  gauge("nomad.client.unallocated.memory", has.memory().memory_mb() - reserved.memory().memory_mb() - memory);
  gauge("nomad.client.unallocated.disk", has.disk().disk_mb() - reserved.disk().disk_mb() - disk);
}

io::Task<void> NodeSampler::sample_task(std::string alloc_id, std::string name, Report& out) {
  AllocRunner* alloc = client_.left() ? nullptr : client_.find(alloc_id);
  TaskRunner* task = alloc == nullptr ? nullptr : alloc->task(name);
  if (task == nullptr) co_return;
  TaskRecord& record = records_[alloc_id][name];  // only sample() removes records
  if (options_.allocation_metrics) {
    if (!record.labels || record.labels_index != alloc->alloc().alloc_modify_index()) {
      record.labels = task_labels(alloc->alloc(), name);
      record.labels_index = alloc->alloc().alloc_modify_index();
    }
    report_task_state(alloc->alloc(), *task, record.labels, out);
  }
  record.runs = task->snapshot().state() == "running";
  record.restarts = task->snapshot().restarts;
  if (!record.runs) {
    record.published = {};
    record.due_at = {};
    co_return;
  }
  if (client_.loop().now() < record.due_at) co_return;

  // A reading takes a quarter of a millisecond, so a crowded node reads less often, unless a scrape shows each task.
  const size_t steps = options_.allocation_metrics ? 0 : records_.size() / kTasksInStep;
  record.due_at = client_.loop().now() + UsageHistory::kStep * static_cast<int64_t>(steps);
  const Result<drivers::TaskStats> stats = co_await task->stats();
  if (!stats.ok()) co_return;
  schema::ResourceUsage usage;
  meter_.task(alloc_id + "/" + name, *stats, client_.loop().now(), usage);
  const Bytes memory = stats->memory_usage.value_or(stats->memory_rss.value_or(Bytes{0}));
  record.history.add(client_.loop().wall(), usage.cpu_stats().total_ticks(), memory.count);
  record.cpu_mhz = usage.cpu_stats().total_ticks();
  record.memory = memory;
  if (options_.allocation_metrics) report_usage(*stats, usage.cpu_stats(), record.labels, out);
}

size_t NodeSampler::running_tasks() const {
  size_t count = 0;
  for (const auto& [id, alloc] : client_.allocs()) count += std::ranges::count_if(alloc->tasks(), task_runs);
  return count;
}

io::Task<void> NodeSampler::sample() {
  const Result<io::Permits::Held> turn = co_await turn_.take();
  if (client_.left() || client_.node().id().empty()) co_return;
  auto next = std::make_shared<telemetry::ReportWithNumbers>();
  co_await sample_host(*next);
  if (client_.left()) co_return;
  count_allocations(*next);
  const size_t running = running_tasks();
  std::erase_if(records_, [this](const auto& entry) { return client_.find(entry.first) == nullptr; });
  std::vector<std::pair<std::string, std::string>> tasks;
  for (const auto& [id, alloc] : client_.allocs()) {
    for (const auto& task : alloc->tasks()) tasks.emplace_back(id, task->name());
  }
  for (auto& [id, name] : tasks) co_await sample_task(std::move(id), std::move(name), *next);
  co_await sample_readings(*next);
  sampled_tasks_ = running;
  const std::lock_guard lock(mutex_);
  report_ = std::move(next);
}

io::Task<void> NodeSampler::catch_up() {
  if (client_.left() || client_.allocs().size() > kMostAllocsOnDemand) co_return;
  if (sampled_tasks_ != running_tasks()) co_await sample();
}

io::Task<void> NodeSampler::run(std::stop_token stop) {
  io::Loop& loop = client_.loop();
  const bool publishes = options_.node_metrics || options_.allocation_metrics;
  const Duration interval = publishes ? options_.interval : UsageHistory::kStep;
  MonoTime next = loop.now() + std::chrono::seconds(1);
  while (true) {
    const Result<> slept = co_await io::sleep_until(loop, next, stop);
    if (!slept.ok()) break;
    const MonoTime began = loop.now();
    co_await sample();
    const Duration rest = std::min<Duration>(kPauseFactor * (loop.now() - began), std::chrono::seconds(30));
    next = next_tick(loop.now() + std::max(rest, interval / 2), interval);
  }

  const Result<io::Permits::Held> turn = co_await turn_.take();
  co_await week_.save();
}

endpoint::Outcome<const AllocRunner*> NodeSampler::authorised_alloc(const std::string& id, const endpoint::Call& call) {
  const AllocRunner* alloc = client_.left() ? nullptr : client_.find(id);
  if (alloc == nullptr) {
    call.absent();
    return endpoint::not_found("alloc");
  }
  STEPPE_TRY_VOID(call.authorise(alloc->alloc().namespace_()));
  return alloc;
}

io::Task<endpoint::Outcome<>> NodeSampler::alloc_history(const schema::AllocStatsRequest& request,
                                                         const endpoint::Call& call, schema::AgentReply& reply) {
  STEPPE_CO_TRY_VOID(authorised_alloc(request.alloc_id(), call));
  json::Writer writer(reply.mutable_body());
  writer.begin_object();
  for (const auto& [name, record] : records_[request.alloc_id()]) {
    writer.key(name);
    record.history.write(writer);
  }
  writer.end_object();
  reply.set_content_type("application/json");
  co_return endpoint::Outcome<>();
}

io::Task<endpoint::Outcome<>> NodeSampler::host_history(const schema::ClientStatsRequest& request,
                                                        schema::AgentReply& reply) {
  if (!request.node_id().empty() && request.node_id() != client_.node().id()) co_return endpoint::not_found("node");
  json::Writer writer(reply.mutable_body());
  host_history_.write(writer);
  reply.set_content_type("application/json");
  co_return endpoint::Outcome<>();
}

void NodeSampler::serve(endpoint::Dispatcher& dispatcher) {
  serve_readings(dispatcher);
  dispatcher.add<endpoint::Method::kAllocationsHistory>(
      client_.loop(),
      [this](const auto& request, const auto& call, auto& reply) { return alloc_history(request, call, reply); });
  dispatcher.add<endpoint::Method::kClientStatsHistory>(
      client_.loop(), [this](const auto& request, const auto&, auto& reply) { return host_history(request, reply); });
}

}  // namespace steppe::client
