#include "agent/routes/host_endpoint.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <netinet/in.h>
#include <sys/statvfs.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <bit>
#include <cstdlib>
#include <format>
#include <iterator>
#include <map>
#include <set>

#include "agent/config/variable_secrets.h"
#include "agent/endpoint/denial.h"
#include "agent/schema/agent.pb.h"
#include "agent/schema/api.pb.h"
#include "agent/schema/codec.h"
#include "agent/schema/conditions.pb.h"
#include "agent/schema/stats.pb.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/io/wait.h"
#include "init/json/writer.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/mounts.h"

namespace steppe::agent {

using endpoint::Method;
using endpoint::Outcome;

namespace {

constexpr Duration kLookEvery = std::chrono::milliseconds(100);
constexpr Duration kHeartbeatEvery = std::chrono::seconds(1);
constexpr size_t kMostOfFile = size_t{64} << 10;

std::string read_start(const char* path) {
  Result<std::string> text = kernel::read_host_file(path);
  if (!text.ok()) return text.error().message();
  return text->substr(0, kMostOfFile);
}

void write_member(json::Writer& writer, std::string_view key, std::string_view value) {
  writer.key(key);
  writer.text(value);
}

std::string shown_variable(std::string_view name, std::string_view value) {
  if (config::names_credential(name) || lower(name).contains("license")) return "<redacted>";
  return config::without_url_credentials(name, value);
}

void write_environment(json::Writer& writer) {
  std::map<std::string_view, std::string_view> sorted;
  for (char** at = environ; *at != nullptr; ++at) {
    const std::string_view entry(*at);
    const size_t equals = entry.find('=');
    if (equals != std::string_view::npos) sorted[entry.substr(0, equals)] = entry.substr(equals + 1);
  }
  writer.begin_object();
  for (const auto& [name, value] : sorted) write_member(writer, name, shown_variable(name, value));
  writer.end_object();
}

// An address as a number, with the length of its network's part.
struct HostAddress {
  using Number = unsigned __int128;
  bool six = false;
  int bits = 0;
  Number value = 0;

  int width() const { return six ? 128 : 32; }
  Number hosts() const {
    return width() == bits ? 0 : ~Number{0} >> (128 - (width() - bits));
  }  // the bits that tell hosts apart
  Number network() const { return value & ~hosts(); }
  Number last() const { return value | hosts(); }
  Number mask() const { return ~hosts() & (six ? ~Number{0} : Number{0xffffffff}); }
  bool single() const { return hosts() == 0; }
  std::vector<uint8_t> bytes(Number of) const {
    std::vector<uint8_t> out;
    for (int shift = width() - 8; shift >= 0; shift -= 8) out.push_back(static_cast<uint8_t>(of >> shift));
    return out;
  }
  std::string text(Number of) const {
    char out[INET6_ADDRSTRLEN] = {};
    inet_ntop(six ? AF_INET6 : AF_INET, bytes(of).data(), out, sizeof out);
    return out;
  }
};

HostAddress host_address(const ifaddrs& one) {
  HostAddress out{.six = one.ifa_addr->sa_family == AF_INET6};
  const auto bytes_of = [&out](const sockaddr* address) -> const uint8_t* {
    if (out.six) return reinterpret_cast<const sockaddr_in6*>(address)->sin6_addr.s6_addr;
    return reinterpret_cast<const uint8_t*>(&reinterpret_cast<const sockaddr_in*>(address)->sin_addr);
  };
  for (int i = 0; i < out.width() / 8; ++i) {
    out.value = out.value << 8 | bytes_of(one.ifa_addr)[i];
    if (one.ifa_netmask != nullptr) out.bits += std::popcount(bytes_of(one.ifa_netmask)[i]);
  }
  return out;
}

std::string decimal(HostAddress::Number value) {
  std::string out;
  do out.insert(out.begin(), static_cast<char>('0' + static_cast<int>(value % 10))), value /= 10;
  while (value != 0);
  return out;
}

// The attributes that Nomad's address templates know, too.
void write_address(json::Writer& writer, const ifaddrs& one) {
  const HostAddress at = host_address(one);
  const std::string text = at.text(at.value), family = at.six ? "6" : "4";
  // Few networks have room for an address of their own and one for all.
  const bool reserves = !at.six && at.width() - at.bits > 1;
  std::string digits, binary, octets;
  for (const uint8_t byte : at.bytes(at.value)) {
    digits += std::format("{:02x}", byte);
    binary += std::format("{:08b}", byte);
    octets += std::format("{}{}", octets.empty() ? "" : " ", byte);
  }
  const std::string listen = !at.single() ? "" : at.six ? std::format("[{}]:0", text) : text + ":0";
  writer.begin_object();
  write_member(writer, "name", one.ifa_name);
  write_member(writer, "type", "IPv" + family);
  write_member(writer, "address", text);
  write_member(writer, "host", text);
  write_member(writer, "string", at.single() ? text : std::format("{}/{}", text, at.bits));
  write_member(writer, "port", "0");
  write_member(writer, "mask_bits", std::to_string(at.bits));
  write_member(writer, "netmask", at.text(at.mask()));
  write_member(writer, "network", at.text(at.network()));
  if (!at.six) write_member(writer, "broadcast", at.text(at.last()));
  write_member(writer, "first_usable", at.text(at.network() + (reserves ? 1 : 0)));
  write_member(writer, "last_usable", at.text(at.last() - (reserves ? 1 : 0)));
  write_member(writer, "size", decimal(at.hosts() + 1));
  write_member(writer, at.six ? "uint128" : "uint32", decimal(at.value));
  write_member(writer, "hex", digits);
  write_member(writer, "binary", binary);
  write_member(writer, "octets", octets);
  for (const char* way : {"Packet", "Stream"}) {
    const std::string network = (way == std::string_view("Packet") ? "udp" : "tcp") + family;
    write_member(writer, std::string("Dial") + way, std::format("\"{}\" \"\"", network));
    write_member(writer, std::string("Listen") + way, std::format("\"{}\" \"{}\"", network, listen));
  }
  writer.end_object();
}

void write_network(json::Writer& writer) {
  writer.begin_array();
  ifaddrs* all = nullptr;
  if (getifaddrs(&all) == 0) {
    for (const ifaddrs* one = all; one != nullptr; one = one->ifa_next) {
      const bool ip =
          one->ifa_addr != nullptr && (one->ifa_addr->sa_family == AF_INET || one->ifa_addr->sa_family == AF_INET6);
      if (ip) write_address(writer, *one);
    }
    freeifaddrs(all);
  }
  writer.end_array();
}

// File systems on disks, by where they are mounted.
void write_disks(json::Writer& writer) {
  writer.begin_object();
  std::set<std::string> seen;
  for (const kernel::MountEntry& mount : or_default(kernel::read_mountinfo())) {
    struct statvfs usage = {};
    const bool disk = mount.source.starts_with("/dev/");
    if (!disk || !seen.insert(mount.target).second || statvfs(mount.target.c_str(), &usage) != 0) continue;
    const auto megabytes = [&](uint64_t blocks) { return static_cast<int64_t>(blocks * usage.f_frsize >> 20); };
    writer.key(mount.target);
    writer.begin_object();
    writer.key("DiskMB");
    writer.integer(megabytes(usage.f_blocks));
    writer.key("UsedMB");
    writer.integer(megabytes(usage.f_blocks - usage.f_bfree));
    writer.end_object();
  }
  writer.end_object();
}

std::string describe_host() {
  std::string body;
  json::Writer writer(&body);
  utsname name = {};
  uname(&name);
  writer.begin_object();
  write_member(writer, "OS",
               std::format("{} {} {} {} {}", name.machine, name.nodename, name.release, name.sysname, name.version));
  writer.key("Network");
  write_network(writer);
  write_member(writer, "ResolvConf", read_start("/etc/resolv.conf"));
  write_member(writer, "Hosts", read_start("/etc/hosts"));
  writer.key("Environment");
  write_environment(writer);
  writer.key("Disk");
  write_disks(writer);
  writer.end_object();
  return body;
}

}  // namespace

io::Task<Outcome<>> HostEndpoint::monitor(const schema::MonitorRequest& request, const Call& call,
                                          endpoint::Stream& stream) {
  const std::string level_text = request.log_level().empty() ? "info" : request.log_level();
  const Result<log::Level> level = log::parse_level(level_text);
  if (!level.ok()) co_return endpoint::bad_request("Unknown log level: " + level_text);
  if (!request.node_id().empty() && !request.server_id().empty()) {
    co_return endpoint::bad_request("Cannot target node and server simultaneously");
  }
  const auto listener = tap_->listen(*level, request.log_json() ? LogFormat::kJson : LogFormat::kText);
  MonoTime beat = loop_.now();
  while (true) {
    std::string lines = listener->take();
    if (!lines.empty() || loop_.now() >= beat) {
      beat = loop_.now() + kHeartbeatEvery;
      auto piece = std::make_unique<schema::StreamReply>();
      if (request.plain_text()) {
        piece->set_payload(std::move(lines));
      } else {
        schema::StreamFrame frame;
        if (!lines.empty()) frame.set_file("log");
        frame.set_data(std::move(lines));
        piece->set_payload(schema::write_json(frame));
      }
      STEPPE_CO_TRY_VOID(co_await stream.send(std::move(piece), call.deadline()));
    }
    const Result<> slept = co_await io::sleep_for(loop_, kLookEvery, call.deadline().stop);
    if (!slept.ok()) co_return Outcome<>();
  }
}

// Without access control this much is told only where somebody tries things out.
io::Task<Outcome<>> HostEndpoint::host(const schema::AgentRequest&, const Call& call, schema::AgentReply& reply) {
  if (!dev_mode_) co_return endpoint::denied_because(call.identity(), "only an agent that runs with -dev answers this");
  reply.set_body(co_await io::run_blocking(loop_, [] { return describe_host(); }));
  reply.set_content_type("application/json");
  co_return Outcome<>();
}

namespace {

io::Task<Outcome<>> recent_log(LogTap& tap, const schema::AgentLogRequest&, const endpoint::Call&,
                               schema::AgentLogReply& reply) {
  for (const std::string& line : tap.recent()) reply.add_lines(to_utf8(trim(line)));
  co_return Outcome<>();
}

}  // namespace

void HostEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  dispatcher.add<Method::kAgentRecentLog>(loop_, std::bind_front(recent_log, std::ref(*tap_)));
  dispatcher.add_stream<Method::kAgentMonitor>(loop_,
                                               [this](const auto& request, const Call& call, endpoint::Stream& stream) {
                                                 return monitor(request, call, stream);
                                               });
  dispatcher.add<Method::kAgentHost>(
      loop_, [this](const auto& request, const Call& call, auto& reply) { return host(request, call, reply); });
}

}  // namespace steppe::agent
