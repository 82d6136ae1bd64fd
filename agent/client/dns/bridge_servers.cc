#include "agent/client/dns/bridge_servers.h"

#include <format>

#include "agent/services/catalog/dns/control.h"
#include "agent/services/catalog/dns/message.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::client {
namespace {

constexpr Duration kBridgeServerLimit = std::chrono::milliseconds(300);

// Blocks.
std::string read_udp_sockets() {
  std::string table;
  for (const char* path : {"/proc/thread-self/net/udp", "/proc/thread-self/net/udp6"})
    table += kernel::read_host_file(path, Bytes::mib(16)).value_or("");
  return table;
}

}  // namespace

// The kernel prints an address as a number in the host's byte order.
std::string dns_socket_at(std::string_view socket_table, std::string_view address) {
  constexpr size_t kLocalColumn = 1, kInodeColumn = 9;
  constexpr std::string_view kPort = ":0035";
  const auto bytes = or_default(kernel::IpAddress::parse(address)).bytes;
  const std::string own = std::format("{:02X}{:02X}{:02X}{:02X}", bytes[3], bytes[2], bytes[1], bytes[0]);

  for (const std::string_view line : split(socket_table, '\n')) {
    std::vector<std::string_view> columns = split(line, ' ');
    std::erase(columns, "");
    if (columns.size() <= kInodeColumn || !columns[kLocalColumn].ends_with(kPort)) continue;

    const std::string_view bound = columns[kLocalColumn].substr(0, columns[kLocalColumn].size() - kPort.size());
    if (bound == own || bound.find_first_not_of('0') == std::string_view::npos)
      return std::string(columns[kInodeColumn]);
  }
  return "";
}

// Any reply counts. A server answers for "localhost" without asking another (RFC 6761).
io::Task<Result<>> BridgeServers::probe(std::string address) {
  const io::Deadline deadline = io::Deadline::in(loop_, kBridgeServerLimit);
  const io::Address server{.ip = std::move(address), .port = dns::kDnsPort};
  const std::string query = dns::make_query("localhost", dns::Type::kA);
  // The firewall does not redirect what comes from this address.
  STEPPE_CO_TRY(const auto asking, network_.bind_datagram({.ip = std::string(dns::kHostNetworkAddress)}));
  STEPPE_CO_TRY_VOID(co_await asking->send(as_bytes(query), server, deadline));

  std::string reply(dns::kPlainDatagram, '\0');
  STEPPE_CO_TRY_VOID(co_await asking->receive(std::as_writable_bytes(std::span(reply)), deadline));
  co_return Result<>();
}

io::Task<std::vector<std::string>> BridgeServers::find(std::vector<std::string> addresses) {
  std::vector<std::string> found;
  if (addresses.empty()) co_return found;

  const std::string sockets = co_await io::run_blocking(loop_, [] { return read_udp_sockets(); });
  const auto before = std::exchange(answered_, {});
  for (const std::string& address : addresses) {
    const std::pair server(address, dns_socket_at(sockets, address));
    if (server.second.empty()) continue;

    Result<> answers;
    if (!before.contains(server)) answers = co_await probe(address);
    if (!answers.ok()) continue;
    answered_.insert(server);
    found.push_back(address);
  }
  co_return found;
}

}  // namespace steppe::client
