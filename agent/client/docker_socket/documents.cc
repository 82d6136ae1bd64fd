#include "agent/client/docker_socket/documents.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/fetch/registry/reference.h"
#include "init/base/text.h"
#include "init/json/writer.h"

namespace steppe::client::docker {
namespace {

constexpr const char* kEngineVersion = "26.1.5";
constexpr int64_t kSecondNs = 1'000'000'000;
constexpr const char* kProtocols[] = {"tcp", "udp"};

// A JSON writer that takes a member's key and value in one call.
class Document {
 public:
  void text(std::string_view name, std::string_view value) { member(name).text(value); }
  void number(std::string_view name, std::integral auto value) { member(name).integer(static_cast<int64_t>(value)); }
  void flag(std::string_view name, bool value) { member(name).boolean(value); }
  void literal(std::string_view name, std::string_view json) { member(name).raw(json); }
  void time(std::string_view name, WallTime at) {
    text(name, at == WallTime() ? "0001-01-01T00:00:00Z" : timestamp_text(at));
  }
  void item(std::string_view value) { writer_.text(value); }

  void object() { writer_.begin_object(); }
  void object(std::string_view name) { member(name).begin_object(); }
  void end_object() { writer_.end_object(); }
  void array() { writer_.begin_array(); }
  void array(std::string_view name) { member(name).begin_array(); }
  void end_array() { writer_.end_array(); }

  std::string finish() { return std::move(text_) + "\n"; }

 private:
  json::Writer& member(std::string_view name) {
    writer_.key(name);
    return writer_;
  }

  std::string text_;
  json::Writer writer_{&text_};
};

std::string network_id(const std::string& name) { return registry::digest_of(name).substr(7); }

std::string rough_duration(Duration duration) {
  const int64_t seconds = std::max<int64_t>(0, duration.count() / kSecondNs);
  for (const auto& [length, unit] :
       {std::pair<int64_t, const char*>{86400, "days"}, {3600, "hours"}, {60, "minutes"}}) {
    if (seconds >= 2 * length) return std::format("{} {}", seconds / length, unit);
  }
  return seconds == 1 ? "1 second" : std::format("{} seconds", seconds);
}

std::string status_text(const Container& container, WallTime now) {
  if (container.running) return "Up " + rough_duration(now - container.started);
  return std::format("Exited ({}) {} ago", container.exit_code, rough_duration(now - container.finished));
}

void write_map(Document& out, std::string_view name, const std::map<std::string, std::string>& pairs) {
  out.object(name);
  for (const auto& [key, value] : pairs) out.text(key, value);
  out.end_object();
}

void write_networks(Document& out, const Container& container) {
  out.object("Networks");
  out.object(container.network);
  out.text("NetworkID", network_id(container.network));
  out.text("IPAddress", container.ipv4);
  out.text("GlobalIPv6Address", container.ipv6);
  out.end_object();
  out.end_object();
}

void write_port_list(Document& out, const Container& container) {
  out.array("Ports");
  for (const Container::Port& port : container.ports) {
    for (const char* protocol : kProtocols) {
      out.object();
      out.text("IP", port.host_ip);
      out.number("PrivatePort", port.inside);
      out.number("PublicPort", port.host);
      out.text("Type", protocol);
      out.end_object();
    }
  }
  out.end_array();
}

// By "80/tcp".
std::map<std::string, std::vector<Container::Port>> bindings_of(const Container& container) {
  std::map<std::string, std::vector<Container::Port>> out;
  for (const Container::Port& port : container.ports) {
    for (const char* protocol : kProtocols) out[std::format("{}/{}", port.inside, protocol)].push_back(port);
  }
  return out;
}

void write_bindings(Document& out, std::string_view name, const Container& container) {
  out.object(name);
  for (const auto& [inside, ports] : bindings_of(container)) {
    out.array(inside);
    for (const Container::Port& port : ports) {
      out.object();
      out.text("HostIp", port.host_ip);
      out.text("HostPort", std::to_string(port.host));
      out.end_object();
    }
    out.end_array();
  }
  out.end_object();
}

void write_state(Document& out, const Container& container) {
  out.object("State");
  out.text("Status", container.state());
  out.flag("Running", container.running);
  for (const char* never : {"Paused", "Restarting", "Dead"}) out.flag(never, false);
  out.flag("OOMKilled", container.oom_killed);
  out.number("ExitCode", container.exit_code);
  out.time("StartedAt", container.started);
  out.time("FinishedAt", container.finished);
  out.end_object();
}

// Clients divide the container's time by the system's, which advances by one second a second for each processor.
void write_cpu(Document& out, std::string_view name, const Sample& sample, uint64_t processors) {
  out.object(name);
  out.number("system_cpu_usage", static_cast<uint64_t>(sample.taken.ns) * processors);
  out.number("online_cpus", processors);

  out.object("cpu_usage");
  out.number("total_usage", sample.stats.cpu_total_ns.value_or(0));
  out.number("usage_in_usermode", sample.stats.cpu_user_ns.value_or(0));
  out.number("usage_in_kernelmode", sample.stats.cpu_system_ns.value_or(0));
  out.end_object();

  out.object("throttling_data");
  out.number("throttled_periods", sample.stats.throttled_periods.value_or(0));
  out.number("throttled_time", sample.stats.throttled_ns.value_or(0));
  out.end_object();
  out.end_object();
}

// A line of /proc/net/dev has eight counters for each direction.
void write_interfaces(Document& out, std::string_view table) {
  constexpr const char* kCounters[] = {"bytes", "packets", "errors", "dropped"};

  out.object("networks");
  for (const std::string_view line : split(table, '\n')) {
    const size_t colon = line.find(':');
    const std::string_view name = trim(line.substr(0, colon));
    std::vector<std::string_view> numbers = split(line.substr(colon + 1), ' ');
    std::erase(numbers, "");
    if (colon == std::string_view::npos || name == "lo" || numbers.size() < 16) continue;

    out.object(name);
    for (size_t i = 0; i < std::size(kCounters); ++i) {
      out.number(std::format("rx_{}", kCounters[i]), parse_uint(numbers[i]).value_or(0));
      out.number(std::format("tx_{}", kCounters[i]), parse_uint(numbers[8 + i]).value_or(0));
    }
    out.end_object();
  }
  out.end_object();
}

}  // namespace

std::string timestamp_text(WallTime time) {
  const int64_t fraction = time.unix_ns % kSecondNs;
  std::string whole = format_rfc3339({time.unix_ns - fraction});
  whole.pop_back();
  return std::format("{}.{:09}Z", whole, fraction);
}

std::string error_document(std::string_view message) {
  Document out;
  out.object();
  out.text("message", message);
  out.end_object();
  return out.finish();
}

std::string version_document(const NodeFacts& node) {
  Document out;
  out.object();
  out.literal("Platform", R"({"Name":"Steppe"})");
  out.text("Version", kEngineVersion);
  out.text("ApiVersion", kApiVersion);
  out.text("MinAPIVersion", "1.24");
  out.text("Os", "linux");
  out.text("Arch", node.architecture);
  out.text("KernelVersion", node.kernel);
  out.end_object();
  return out.finish();
}

std::string info_document(const NodeFacts& node, std::span<const ContainerRef> containers, WallTime now) {
  const auto running = std::ranges::count_if(containers, &Container::running);
  std::set<std::string_view> images;
  for (const ContainerRef& container : containers) images.insert(container->image_id);

  Document out;
  out.object();
  out.number("Containers", containers.size());
  out.number("ContainersRunning", running);
  out.number("ContainersPaused", 0);
  out.number("ContainersStopped", std::ssize(containers) - running);
  out.number("Images", images.size());

  out.text("ID", node.id);
  out.text("Name", node.name);
  out.text("ServerVersion", kEngineVersion);
  out.text("Driver", "overlayfs");
  out.text("LoggingDriver", "local");
  out.flag("IPv4Forwarding", true);  // the agent turns it on with its bridges
  out.literal("Swarm", R"({"LocalNodeState":"inactive"})");

  out.text("OSType", "linux");
  out.text("OperatingSystem", node.operating_system);
  out.text("KernelVersion", node.kernel);
  out.text("Architecture", node.architecture == "arm64" ? "aarch64" : "x86_64");
  out.number("NCPU", node.processors);
  out.number("MemTotal", node.memory_bytes);
  out.time("SystemTime", now);
  out.end_object();
  return out.finish();
}

std::string networks_document(std::span<const ContainerRef> containers, const Filters& filters) {
  std::map<std::string, std::string> drivers = {{"bridge", "bridge"}, {"host", "host"}, {"none", "null"}};
  for (const ContainerRef& container : containers) drivers.emplace(container->network, "bridge");

  Document out;
  out.array();
  for (const auto& [name, driver] : drivers) {
    if (!filters.matches_network(name)) continue;

    out.object();
    out.text("Name", name);
    out.text("Id", network_id(name));
    out.text("Scope", "local");
    out.text("Driver", driver);
    out.literal("Labels", "{}");
    out.end_object();
  }
  out.end_array();
  return out.finish();
}

std::string list_document(std::span<const ContainerRef> containers, WallTime now) {
  Document out;
  out.array();
  for (const ContainerRef& container : containers) {
    out.object();
    out.text("Id", container->id);
    out.array("Names");
    out.item("/" + container->name);
    out.end_array();

    out.text("Image", container->image);
    out.text("ImageID", container->image_id);
    out.text("Command", "");
    out.number("Created", container->created.unix_ns / kSecondNs);
    out.text("State", container->state());
    out.text("Status", status_text(*container, now));
    out.literal("Mounts", "[]");
    write_map(out, "Labels", container->labels);

    write_port_list(out, *container);
    write_map(out, "HostConfig", {{"NetworkMode", container->network}});
    out.object("NetworkSettings");
    write_networks(out, *container);
    out.end_object();
    out.end_object();
  }
  out.end_array();
  return out.finish();
}

std::string inspect_document(const Container& container) {
  Document out;
  out.object();
  out.text("Id", container.id);
  out.text("Name", "/" + container.name);
  out.text("Image", container.image_id);
  out.text("Platform", "linux");
  out.time("Created", container.created);
  out.number("RestartCount", container.restarts);
  out.literal("Mounts", "[]");
  write_state(out, container);

  out.object("Config");
  out.text("Image", container.image);
  out.flag("Tty", false);  // clients then expect the logs in frames
  write_map(out, "Labels", container.labels);
  out.object("ExposedPorts");
  for (const auto& [inside, ports] : bindings_of(container)) out.literal(inside, "{}");
  out.end_object();
  out.end_object();

  out.object("HostConfig");
  out.text("NetworkMode", container.network);
  out.number("Memory", container.memory_limit_bytes);
  out.literal("LogConfig", R"({"Type":"local","Config":{}})");
  write_bindings(out, "PortBindings", container);
  out.end_object();

  out.object("NetworkSettings");
  out.text("IPAddress", container.ipv4);
  write_bindings(out, "Ports", container);
  write_networks(out, container);
  out.end_object();
  out.end_object();
  return out.finish();
}

std::string event_document(const Event& event) {
  const Container& container = *event.container;
  std::map<std::string, std::string> attributes = container.labels;
  attributes["image"] = container.image;
  attributes["name"] = container.name;
  if (event.action == "die") attributes["exitCode"] = std::to_string(container.exit_code);

  Document out;
  out.object();
  out.text("status", event.action);
  out.text("id", container.id);
  out.text("from", container.image);
  out.text("Type", "container");
  out.text("Action", event.action);

  out.object("Actor");
  out.text("ID", container.id);
  write_map(out, "Attributes", attributes);
  out.end_object();

  out.text("scope", "local");
  out.number("time", event.at.unix_ns / kSecondNs);
  out.number("timeNano", event.at.unix_ns);
  out.end_object();
  return out.finish();
}

std::string stats_document(const Container& container, const NodeFacts& node, const Sample& now, const Sample& before) {
  const drivers::TaskStats& stats = now.stats;
  Document out;
  out.object();
  out.text("id", container.id);
  out.text("name", "/" + container.name);
  out.time("read", stats.at);
  out.time("preread", before.stats.at);
  write_cpu(out, "cpu_stats", now, node.processors);
  write_cpu(out, "precpu_stats", before, node.processors);

  out.object("memory_stats");
  out.number("usage", stats.memory_usage.value_or(Bytes()).count);
  out.number("limit", container.memory_limit_bytes == 0 ? node.memory_bytes : container.memory_limit_bytes);
  out.object("stats");
  if (stats.memory_rss) out.number("anon", stats.memory_rss->count);
  if (stats.memory_cache) out.number("file", stats.memory_cache->count);
  out.end_object();
  out.end_object();

  out.object("pids_stats");
  out.number("current", stats.pids.size());
  out.end_object();
  out.literal("blkio_stats", "{}");
  write_interfaces(out, now.interfaces);
  out.end_object();
  return out.finish();
}

}  // namespace steppe::client::docker
