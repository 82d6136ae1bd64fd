#include "agent/cli/secure/port_check.h"

#include <set>

#include "init/io/host_address.h"
#include "init/io/resolve.h"
#include "init/io/scope.h"

namespace steppe::cli {
namespace {

constexpr Duration kPortPatience = std::chrono::seconds(8);  // TCP sends its SYN four times in it.

io::Task<void> try_port(io::Loop& loop, io::Network& network, std::string address, std::set<std::string>& open) {
  const auto place = io::HostAddress::parse(address, 4647);
  if (!place.ok()) co_return;
  const auto resolved = io::resolve(place->host, place->port);
  if (!resolved.ok()) co_return;

  const auto stream = co_await io::connect_any(loop, network, *resolved, io::Deadline::in(loop, kPortPatience));
  if (stream.ok()) open.insert(std::move(address));
}

}  // namespace

io::Task<std::vector<std::string>> closed_ports(io::Loop& loop, io::Network& network,
                                                std::vector<std::string> addresses) {
  std::set<std::string> open;
  io::Scope tries(loop);
  for (const std::string& address : addresses) tries.spawn(try_port(loop, network, address, open));
  co_await tries.join();

  std::erase_if(addresses, [&](const std::string& address) { return open.contains(address); });
  co_return addresses;
}

}  // namespace steppe::cli
