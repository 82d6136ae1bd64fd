#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "agent/services/catalog/dns/control.h"
#include "agent/services/catalog/dns/demand.h"
#include "agent/services/catalog/dns/zone.h"
#include "init/io/scope.h"
#include "init/io/stream.h"

namespace steppe::dns {

// What all servers of a process answer from.
struct Sources {
  io::Event has_table;  // until it is set, a query for the zone waits for a moment and then fails
  Table table = {};
  Settings settings = {};
  Demand* demand = nullptr;  // is set on an edge node
};

// Answers on one address, by UDP and TCP. Only the node and its tasks have names outside the zone resolved. Other hosts
// are answered only on an address that is neither loopback nor a bridge's. Loop thread only.
class Server {
 public:
  // All references outlive it.
  Server(io::Loop& loop, io::Network& network, Rng& rng, Sources& sources, std::unique_ptr<io::Listener> listener,
         std::unique_ptr<io::DatagramSocket> datagrams);

  // After `drain` it takes no new query, and returns when it has answered the others. After `abort` it drops them.
  io::Task<void> run(std::stop_token drain, std::stop_token abort);

 private:
  // Absent: it takes waiting. Empty: no reply.
  std::optional<std::string> answer_at_once(std::string_view packet, const std::string& from, bool stream);
  io::Task<std::string> answer_later(std::string packet, std::string from, bool stream);
  Zone zone_for(const std::string& from) const;
  std::string answer_from_table(const Query& query, const std::string& from, bool stream, OutsideHosts& hosts);
  io::Task<void> look_up(const std::string& host, Type type, std::vector<std::string>& addresses);
  std::vector<std::string> upstreams_of_host() const;
  // Empty: none has answered.
  io::Task<std::string> forward(std::vector<std::string> upstreams, const std::string& packet, bool stream);
  io::Task<Result<std::string>> ask(io::Address upstream, const std::string& packet, bool stream);
  io::Task<void> serve_datagrams();
  io::Task<void> reply_later(std::string packet, io::Address to);
  io::Task<void> serve_streams();
  io::Task<void> serve_stream(std::unique_ptr<io::Stream> stream);

  io::Loop& loop_;
  io::Network& network_;
  Rng& rng_;
  SeededRng order_{rng_.next()};
  Sources& sources_;
  const std::unique_ptr<io::Listener> listener_;
  const std::unique_ptr<io::DatagramSocket> socket_;
  const std::string own_ip_;
  std::stop_source intake_;
  io::Scope scope_{loop_};
  io::Permits sending_{loop_, 1};
  size_t waiting_ = 0, streams_ = 0;
};

}  // namespace steppe::dns
