#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "agent/os/images/neighbour_protocol.h"
#include "init/base/log.h"
#include "init/base/rng.h"
#include "init/io/scope.h"
#include "init/io/stream.h"

namespace steppe::images {

// Serves a node's files to its neighbours by neighbour_protocol.h: OS images, extensions, layers and artifacts. It
// listens only while it has a share. run() is for the loop's thread, and the other members are thread-safe.
class Neighbours {
 public:
  static constexpr uint16_t kPort = 4649;
  static constexpr size_t kMostServed = 64;  // connections at once

  struct Share {
    Secret key;
    // Blocks, and is called on any thread, also shortly after the share has been withdrawn.
    std::function<Piece(uint64_t offset, size_t most)> read;
  };

  // `rng` makes the node's key.
  Neighbours(io::Loop& loop, io::Network& network, Rng& rng, log::Logger logger);

  io::Task<void> run(std::stop_token stop);

  // Empty: the node serves nothing.
  void listen_at(std::string ip);
  // Is "IP:PORT", or empty. The port is another than kPort if that was taken.
  std::string address() const;
  // The leader derives from this the key of each file that it lets a neighbour have. It is new at each start.
  const Secret& node_key() const { return node_key_; }

  // Replaces the share of that name. Transfers go on if the key is the same.
  void offer(std::string name, Share share);
  // Ends its transfers.
  void withdraw(const std::string& name);

 private:
  struct Admitted {
    std::string name;
    Secret key;
  };

  std::string wanted_ip() const;
  std::shared_ptr<const Share> find(const Admitted& admitted) const;
  void note_change();
  void listen();
  io::Task<Result<Admitted>> admit(tls::Link& link, io::Deadline deadline);
  io::Task<Result<>> answer_one(tls::Link& link, const Admitted& admitted, std::stop_token stop);
  io::Task<void> serve(std::unique_ptr<io::Stream> stream, std::stop_token stop);

  io::Loop& loop_;
  io::Network& network_;
  log::Logger logger_;
  Secret node_key_;

  mutable std::mutex mutex_;  // guards the next three
  std::map<std::string, std::shared_ptr<const Share>> shares_;
  std::string ip_;
  uint16_t port_ = kPort;

  std::optional<tls::Credentials> credentials_;
  std::unique_ptr<io::Listener> listener_;
  std::stop_source changed_;  // ends the wait in run()
};

}  // namespace steppe::images
