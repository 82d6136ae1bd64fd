#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "agent/catalog/dns/zone.h"
#include "init/io/scope.h"
#include "init/io/stream.h"

namespace steppe::dns {

// Answers on one address, by UDP and TCP. Loop thread only.
class Server {
 public:
  // Everything that these refer to outlives the server.
  struct Sources {
    // Null while the node has no copy yet; wait_for_catalog() then waits for one, for a moment.
    std::function<const catalog::Catalog*()> catalog;
    std::function<io::Task<void>(std::stop_token)> wait_for_catalog;
    std::function<std::vector<io::Address>()> upstreams;
    // Whether that address is a task's or the node's own. Only those have other names resolved.
    std::function<bool(const std::string& ip)> is_local;
    bool answers_strangers = false;
    std::string own_address;
    uint16_t http_port = 0;
  };

  // Port 0 is any that is free for both protocols.
  static Result<std::unique_ptr<Server>> open(io::Loop& loop, io::Network& network, Rng& rng, const io::Address& at,
                                              Sources sources);
  uint16_t port() const { return listener_->local().port; }
  // The sockets close with the server.
  io::Task<void> run(std::stop_token stop);

 private:
  Server(io::Loop& loop, io::Network& network, Rng& rng, Sources sources)
      : loop_(loop), network_(network), rng_(rng), sources_(std::move(sources)), scope_(loop) {}
  // Absent: it takes waiting. Empty: no reply.
  std::optional<std::string> answer_at_once(std::string_view packet, const std::string& from, bool stream);
  io::Task<std::string> answer_later(std::string packet, std::string from, bool stream);
  io::Task<Result<std::string>> ask(io::Address upstream, const std::string& packet, bool stream);
  io::Task<void> serve_datagrams();
  io::Task<void> reply_later(std::string packet, io::Address to);
  io::Task<void> serve_streams();
  io::Task<void> serve_stream(std::unique_ptr<io::Stream> stream);

  io::Loop& loop_;
  io::Network& network_;
  Rng& rng_;
  SeededRng order_{rng_.next()};
  const Sources sources_;
  std::unique_ptr<io::Listener> listener_;
  std::unique_ptr<io::DatagramSocket> socket_;
  io::Scope scope_;
  io::Permits sending_{loop_, 1};
  size_t waiting_ = 0, streams_ = 0;
};

}  // namespace steppe::dns
