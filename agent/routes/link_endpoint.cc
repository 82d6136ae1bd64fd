#include "agent/routes/link_endpoint.h"

#include <format>

#include "agent/schema/nodes.pb.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/machine/network/uplink_routes.h"
#include "init/sys/device/interfaces.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::agent {
namespace {

uint64_t interface_counter(const std::string& name, std::string_view counter) {
  const auto text = kernel::read_host_file(std::format("/sys/class/net/{}/statistics/{}", name, counter));
  return text.ok() ? parse_uint(trim(*text)).value_or(0) : 0;
}

// (blocks)
schema::ClientLinkReply read_uplink() {
  schema::ClientLinkReply reply;
  const std::vector<device::Interface> cards = or_default(device::enumerate_with_routes());
  const std::string in_use = network::uplink_in_use(network::published_uplinks("/")).name;
  for (const device::Interface& card : cards) {
    if (in_use.empty() ? !card.default_route : card.name != in_use) continue;

    reply.set_interface(to_utf8(card.name));
    reply.set_interface_bytes_sent(interface_counter(card.name, "tx_bytes"));
    reply.set_interface_bytes_received(interface_counter(card.name, "rx_bytes"));
    break;
  }
  return reply;
}

io::Task<endpoint::Outcome<>> show_link(io::Loop& loop, const connections::Pool& pool, MonoTime started,
                                        schema::ClientLinkReply& reply) {
  reply = co_await io::run_blocking(loop, read_uplink);

  const connections::LinkRecord& link = pool.link();
  reply.set_since(loop.wall().unix_ns - (loop.now() - started).count());
  reply.set_connections(link.connections);
  reply.set_bytes_sent(link.bytes_sent);
  reply.set_bytes_received(link.bytes_received);
  reply.set_last_error(to_utf8(link.last_error));
  reply.set_clock_offset(Duration(std::chrono::floor<std::chrono::seconds>(link.clock_offset(loop))).count());
  reply.set_idle_ping_interval(link.idle_timeout.ping_interval().count());
  reply.set_clock_wrong(link.clock_is_wrong(loop));

  if (!pool.card().cluster_id.empty()) {
    reply.set_connected(true);
    reply.set_server(pool.card().name);
  } else if (const auto servers = pool.servers(); !servers.empty()) {
    reply.set_connected(true);
    reply.set_server(servers.front()->peer.card.name);
    reply.set_address(servers.front()->address);
    reply.set_way(link.way);
  }
  co_return endpoint::Outcome<>();
}

}  // namespace

void serve_link(io::Loop& loop, const connections::Pool& pool, endpoint::Dispatcher& dispatcher) {
  dispatcher.add<endpoint::Method::kClientLinkRead>(
      loop, [&loop, &pool, started = loop.now()](const auto&, const auto&, auto& reply) {
        return show_link(loop, pool, started, reply);
      });
}

void report_link(const Clock& clock, const connections::LinkRecord& link, telemetry::Report& into) {
  if (link.bytes_sent == 0) return;

  into.counter("steppe.client.link.sent_bytes", nullptr, static_cast<double>(link.bytes_sent));
  into.counter("steppe.client.link.received_bytes", nullptr, static_cast<double>(link.bytes_received));
  into.counter("steppe.client.link.connections", nullptr, static_cast<double>(link.connections));
  into.gauge("steppe.client.link.clock_offset_seconds", nullptr,
             std::chrono::duration<double>(link.clock_offset(clock)).count());
}

}  // namespace steppe::agent
