// `node status` of one node.
#include <algorithm>
#include <cmath>
#include <format>

#include "agent/cli/core/command.h"
#include "agent/cli/core/conditions.h"
#include "agent/cli/core/name_columns.h"
#include "agent/cli/core/show.h"
#include "agent/cli/node/node_devices_view.h"
#include "agent/model/edge.h"
#include "agent/model/schedule/pause.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/nodes.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/schema/stats.pb.h"
#include "init/base/text.h"

namespace steppe::cli {

namespace {

std::string eligibility_text(const schema::Node& node) {
  const std::vector<std::string> reasons(node.ineligible_for().begin(), node.ineligible_for().end());
  return node.scheduling_eligibility() + (reasons.empty() ? "" : " (" + join(reasons, ", ") + ")");
}

constexpr uint64_t kMib = 1 << 20;

std::string mib_text(int64_t mib) { return size_text(static_cast<uint64_t>(std::max<int64_t>(mib, 0)) * kMib); }

// "12,345.60"
std::string number_text(double value) {
  std::string text = std::format("{:.2f}", value);
  for (size_t at = text.find('.'); at > 3 + (value < 0 ? 1U : 0U);) text.insert(at -= 3, ",");
  return text;
}

template <class Map>
std::string names_in(const Map& map) {
  std::vector<std::string> names;
  for (const auto& [name, value] : sorted(map)) names.push_back(name);
  return join(names, ",");
}

std::string drain_text(const schema::Node& node) {
  if (!node.has_drain_strategy()) return show_flag(node.drain());
  const schema::DrainStrategy& drain = node.drain_strategy();
  std::string out = "true; ";
  if (drain.deadline() < 0) out += "force drain";
  else if (drain.force_deadline() == 0) out += "no deadline";
  else out += date(drain.force_deadline()) + " deadline";
  return out + (drain.ignore_system_jobs() ? "; ignoring system jobs" : "");
}

std::string csi_volumes(const schema::NodeAllocsReply& running) {
  std::vector<std::string> names;
  for (const schema::Allocation& alloc : running.allocs()) {
    const auto group = std::ranges::find(alloc.job().task_groups(), alloc.task_group(), &schema::TaskGroup::name);
    if (group == alloc.job().task_groups().end()) continue;
    for (const auto& [name, volume] : group->volumes()) {
      if (volume.type() == "csi") names.push_back(name);
    }
  }
  std::ranges::sort(names);
  return join(names, ",");
}

// What the node's attributes name, and what its drivers say of themselves.
std::string drivers_by_attribute(const schema::Node& node) {
  std::vector<std::string> names;
  for (const auto& [key, value] : sorted(node.attributes())) {
    const std::vector<std::string_view> parts = split(key, '.');
    if (parts.size() == 2 && parts[0] == "driver" && value == "1") names.emplace_back(parts[1]);
  }
  return join(names, ",");
}
std::string driver_status(const schema::Node& node) {
  std::vector<std::string> names;
  for (const auto& [name, info] : sorted(node.drivers())) {
    if (info.detected()) names.push_back(name + (info.healthy() ? "" : " (unhealthy)"));
  }
  return join(names, ",");
}

class NodeView {
 public:
  NodeView(Context& context, const Flags& flags, schema::Node node)
      : context_(context),
        node_(std::move(node)),
        verbose_(flags.on("verbose")),
        short_(flags.on("short")),
        stats_wanted_(flags.on("stats")) {}

  io::Task<int> show() {
    const std::string path = "/v1/node/" + node_.id() + "/allocations";
    const Result<> got = co_await context_.get_into(path, {}, &allocs_, "Allocs");
    if (!got.ok()) co_return fail(context_, "querying node allocations", got.error());
    for (const schema::Allocation& alloc : allocs_.allocs()) {
      if (alloc.client_status() == "running") *running_.add_allocs() = alloc;
    }
    const Context::ReadAhead ahead = co_await context_.read_ahead(reads_of_stats());
    if (!short_ && !offline()) co_await fetch_stats();
    show_basics();
    const auto blocked = node_.attributes().find("unique.firewall.blocked");
    if (blocked != node_.attributes().end()) section("Host Firewall", blocked->second);
    if (!short_) {
      if (node_.has_drain_strategy()) co_await show_drain_waits();
      if (verbose_) show_parts();
      show_events();
      show_allocated();
      if (!offline()) {
        co_await show_used();
        show_host();
      }
      if (const std::string devices = device_table(node_, stats_); !devices.empty()) {
        section("Device Resource Utilization", devices);
        if (verbose_) section("Device Group Attributes", device_attribute_tables(node_));
      }
      if (stats_wanted_ && has_stats_) show_all_stats();
    }
    show_allocations();
    co_return 0;
  }

 private:
  bool offline() const { return model::is_edge(node_) && node_.status() == "disconnected"; }

  void section(std::string_view title, const std::string& body) {
    context_.ui().line("\n" + context_.ui().bold(title) + "\n" + body);
  }

  Context::Read host_stats() const {
    Context::Read read{"/v1/client/stats"};
    read.query.add("node_id", node_.id());
    return read;
  }

  static Context::Read stats_of(const schema::Allocation& alloc) {
    return {std::format("/v1/client/allocation/{}/stats", alloc.id()), in_space(alloc.namespace_())};
  }

  std::vector<Context::Read> reads_of_stats() const {
    if (short_ || offline()) return {};

    std::vector<Context::Read> reads{host_stats()};
    for (const schema::Allocation& alloc : running_.allocs()) reads.push_back(stats_of(alloc));
    return reads;
  }

  io::Task<void> fetch_stats() {
    const Context::Read read = host_stats();
    const Result<> got = co_await context_.get_into(read.path, read.query, &stats_);
    has_stats_ = got.ok();
    if (!got.ok()) context_.ui().error("\nerror fetching node stats: " + got.error().message());
  }

  io::Task<void> show_drain_waits() {
    schema::NodeDrainStatusReply drain;
    const Result<> got = co_await context_.get_into(std::format("/v1/node/{}/drain", node_.id()), {}, &drain);
    if (!got.ok() || drain.waits().empty()) co_return;  // Nomad does not say
    std::vector<Row> rows{{"ID", "Name", "Why"}};
    for (const schema::DrainWait& wait : drain.waits())
      rows.push_back({short_id(wait.alloc_id(), verbose_), wait.name(), wait.reason()});
    section("Drain Waits For", table(rows));
  }

  void show_basics() {
    std::vector<Row> rows{{"ID", node_.id()},
                          {"Name", node_.name()},
                          {"Node Pool", node_.node_pool()},
                          {"Class", node_.node_class()},
                          {"DC", node_.datacenter()},
                          {"Drain", drain_text(node_)},
                          {"Eligibility", eligibility_text(node_)},
                          {"Status", node_.status()},
                          {"CSI Controllers", names_in(node_.csi_controller_plugins())},
                          {"CSI Drivers", names_in(node_.csi_node_plugins())}};
    if (model::is_edge(node_))
      rows.push_back(
          {"Edge", offline() ? "offline since " + date(node_.status_updated_at() * 1'000'000'000) : "online"});
    if (const auto catalog = node_.attributes().find("steppe.service_catalog"); catalog != node_.attributes().end())
      rows.push_back({"Service Catalog", catalog->second});
    if (has_stats_) rows.push_back({"Uptime", format_duration(std::chrono::seconds(stats_.uptime()))});
    if (short_ || !verbose_) {
      rows.push_back({"Host Volumes", names_in(node_.host_volumes())});
      rows.push_back({"Host Networks", names_in(node_.host_networks())});
      rows.push_back({"CSI Volumes", csi_volumes(running_)});
      rows.push_back(short_ ? Row{"Drivers", drivers_by_attribute(node_)} : Row{"Driver Status", driver_status(node_)});
    }
    context_.ui().line(context_.ui().bold(key_values(rows)));
  }

  void show_parts() {
    std::vector<Row> volumes{{"Name", "ReadOnly", "Source"}}, networks{{"Name", "CIDR", "Interface", "ReservedPorts"}};
    for (const auto& [name, volume] : sorted(node_.host_volumes()))
      volumes.push_back({name, show_flag(volume.read_only()), volume.path()});
    for (const auto& [name, network] : sorted(node_.host_networks()))
      networks.push_back({name, network.cidr(), network.interface(), network.reserved_ports()});
    if (volumes.size() > 1) section("Host Volumes", table(volumes));
    if (networks.size() > 1) section("Host Networks", table(networks));
    std::vector<Row> drivers{{"Driver", "Detected", "Healthy", "Message", "Time"}};
    for (const auto& [name, info] : sorted(node_.drivers())) {
      drivers.push_back({name, show_flag(info.detected()), show_flag(info.healthy()), info.health_description(),
                         date(info.update_time())});
    }
    section("Drivers", table(drivers));
  }

  void show_events() {
    std::vector<Row> rows{{"Time", "Subsystem", "Message"}};
    if (verbose_) rows[0].push_back("Details");
    for (auto event = node_.events().rbegin(); event != node_.events().rend(); ++event) {
      const auto driver = event->details().find("driver");
      rows.push_back({date(event->timestamp()),
                      driver == event->details().end() ? event->subsystem() : "Driver: " + driver->second,
                      event->message()});
      std::vector<std::string> details;
      for (const auto& [key, value] : sorted(event->details())) details.push_back(std::format("{}: {}", key, value));
      if (verbose_) rows.back().push_back(join(details, ", "));
    }
    section("Node Events", table(rows));
  }

  int64_t usable_cpu() const {
    return node_.node_resources().cpu().cpu_shares() - node_.reserved_resources().cpu().cpu_shares();
  }
  int64_t usable_memory() const {
    return node_.node_resources().memory().memory_mb() - node_.reserved_resources().memory().memory_mb();
  }

  void show_allocated() {
    int64_t cpu = 0, memory = 0, disk = 0;
    for (const schema::Allocation& alloc : running_.allocs()) {
      for (const auto& [task, resources] : alloc.allocated_resources().tasks()) {
        cpu += resources.cpu().cpu_shares();
        memory += resources.memory().memory_mb();
      }
      disk += alloc.allocated_resources().shared().disk_mb();
    }
    std::string count = std::to_string(running_.allocs_size());
    if (node_.node_max_allocs() != 0) count += std::format("/{}", node_.node_max_allocs());
    const int64_t usable_disk = node_.node_resources().disk().disk_mb() - node_.reserved_resources().disk().disk_mb();
    section("Allocated Resources", table({{"CPU", "Memory", "Disk", "Alloc Count"},
                                          {std::format("{}/{} MHz", cpu, usable_cpu()),
                                           std::format("{}/{}", mib_text(memory), mib_text(usable_memory())),
                                           std::format("{}/{}", mib_text(disk), mib_text(usable_disk)), count}}));
  }

  io::Task<void> show_used() {
    double cpu = 0;
    uint64_t memory = 0;
    for (const schema::Allocation& alloc : running_.allocs()) {
      schema::AllocResourceUsage usage;
      const Context::Read read = stats_of(alloc);
      const Result<> got = co_await context_.get_into(read.path, read.query, &usage);
      if (!got.ok()) co_return;
      cpu += usage.resource_usage().cpu_stats().total_ticks();
      const schema::MemoryStats& used = usage.resource_usage().memory_stats();
      memory += used.usage() > 0 ? used.usage() : used.rss();
    }
    section("Allocation Resource Utilization",
            table({{"CPU", "Memory"},
                   {std::format("{:.0f}/{} MHz", std::floor(cpu), usable_cpu()),
                    std::format("{}/{}", size_text(memory), mib_text(usable_memory()))}}));
  }

  void show_host() {
    if (!has_stats_) return context_.ui().error("\nerror fetching node stats: actual resource usage not present");
    const auto volume = node_.attributes().find("unique.storage.volume");
    const std::string device = volume == node_.attributes().end() ? "" : volume->second;
    std::string disk = "(" + device + ")";  // nothing is measured of one that is no disk
    for (const schema::HostDiskStats& one : stats_.disk_stats()) {
      if (one.device() == device) disk = std::format("{}/{}", size_text(one.used()), size_text(one.size()));
    }
    section(
        "Host Resource Utilization",
        table({{"CPU", "Memory", "Disk"},
               {std::format("{:.0f}/{} MHz", std::floor(stats_.cpu_ticks_consumed()),
                            node_.node_resources().cpu().cpu_shares()),
                std::format("{}/{}", size_text(stats_.memory().used()), size_text(stats_.memory().total())), disk}}));
  }

  void show_all_stats() {
    std::vector<std::string> blocks;
    for (const schema::HostCPUStats& cpu : stats_.cpu()) {
      blocks.push_back(key_values({{"CPU", cpu.cpu()},
                                   {"User", number_text(cpu.user()) + "%"},
                                   {"System", number_text(cpu.system()) + "%"},
                                   {"Idle", number_text(cpu.idle()) + "%"}}));
    }
    section("CPU Stats", join(blocks, "\n\n"));
    const schema::HostMemoryStats& memory = stats_.memory();
    section("Memory Stats", key_values({{"Total", size_text(memory.total())},
                                        {"Available", size_text(memory.available())},
                                        {"Used", size_text(memory.used())},
                                        {"Free", size_text(memory.free())}}));
    blocks.clear();
    for (const schema::HostDiskStats& disk : stats_.disk_stats()) {
      blocks.push_back(key_values({{"Device", disk.device()},
                                   {"MountPoint", disk.mountpoint()},
                                   {"Size", size_text(disk.size())},
                                   {"Used", size_text(disk.used())},
                                   {"Available", size_text(disk.available())},
                                   {"Used Percent", number_text(disk.used_percent()) + "%"},
                                   {"Inodes Percent", number_text(disk.inodes_used_percent()) + "%"}}));
    }
    section("Disk Stats", join(blocks, "\n\n"));
  }

  void show_allocations() {
    std::vector<Row> rows{{"ID", "Node ID", "Task Group", "Version", "Desired", "Status", "Created", "Modified"}};
    if (verbose_) rows[0].insert(rows[0].begin() + 1, "Eval ID");
    if (shows_names(context_)) rows[0].emplace_back("Job ID");
    for (const schema::Allocation& alloc : allocs_.allocs()) {
      Row row{short_id(alloc.id(), verbose_),
              short_id(alloc.node_id(), verbose_),
              alloc.task_group(),
              std::to_string(alloc.job().version()),
              alloc.desired_status(),
              model::shown_status(alloc),
              age(alloc.create_time(), context_.now_ns(), verbose_),
              age(alloc.modify_time(), context_.now_ns(), verbose_)};
      if (verbose_) row.insert(row.begin() + 1, alloc.eval_id());
      if (shows_names(context_)) row.push_back(alloc.job_id());
      rows.push_back(std::move(row));
    }
    section("Allocations", rows.size() == 1 ? "No allocations placed" : table(rows));
    if (!verbose_) return;
    std::vector<Row> attributes, meta;
    for (const auto& [key, value] : sorted(node_.attributes())) attributes.push_back({key, value});
    for (const auto& [key, value] : sorted(node_.meta())) meta.push_back({key, value});
    section("Attributes", key_values(attributes));
    section("Meta", key_values(meta));
  }

  Context& context_;
  const schema::Node node_;
  const bool verbose_, short_, stats_wanted_;
  schema::NodeAllocsReply allocs_, running_;
  schema::HostStats stats_;
  bool has_stats_ = false;
};

}  // namespace

io::Task<int> show_node(Context& context, const Flags& flags, schema::Node node) {
  const std::string id = node.id();
  NodeView view(context, flags, std::move(node));
  const int code = co_await view.show();
  if (code == 0 && !flags.on("short") && !flags.on("json") && !flags.on("quiet"))
    print_problems(context, co_await node_conditions(context, id));
  co_return code;
}

}  // namespace steppe::cli
