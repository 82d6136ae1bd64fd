#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "agent/http/command_link/together.h"
#include "agent/http/kept_connections.h"
#include "init/io/loop.h"

namespace steppe::cli {

// Its connections fail within seconds when the agent's host is gone, also while they wait for an answer.
class ImpatientNetwork final : public io::Network {
 public:
  ImpatientNetwork(const Clock& clock, io::Network& network) : clock_(clock), network_(network) {}

  io::Task<Result<std::unique_ptr<io::Stream>>> connect(io::Address to, io::Deadline deadline) override;
  Result<std::unique_ptr<io::Listener>> listen(const io::Address& at) override { return network_.listen(at); }
  Result<std::unique_ptr<io::DatagramSocket>> bind_datagram(const io::Address& at) override {
    return network_.bind_datagram(at);
  }

 private:
  const Clock& clock_;
  io::Network& network_;
};

// What a Context keeps from one request to the next.
struct AgentLink {
  struct Seen {
    http::Request request;
    uint64_t index = 0;
  };

  using Reads = Gatherer<http::Request, Result<http::Response>>;

  AgentLink(io::Loop& loop, io::Network& network, Reads::Send send_reads)
      : network(loop, network), connections(loop), reads(loop, std::move(send_reads)) {}

  // Remembers a read's index for Context::await_news().
  void note(const http::Request& read, const http::Response& response);
  // Lets the target's one connection be a kept one, if there is one. That spares a stream its handshakes.
  io::Task<void> lend_connection(http::Target& target);

  ImpatientNetwork network;
  http::KeptConnections connections;
  Reads reads;
  std::multimap<std::string, http::Response> read_ahead;  // by line_of()
  bool lacks_batches = false;  // as Nomad and release 0.3.0 do
  std::map<std::string, Seen> seen;  // by path
  std::string last_read;  // a path
  std::optional<MonoTime> waits_since;
};

// Undoes the answer's gzip coding, if it has one. kExhausted if the body then has more than `most`.
Result<> decode_body(http::Response& response, Bytes most);

// A read's path with its query.
std::string line_of(const http::Request& read);

}  // namespace steppe::cli
