#pragma once

#include <memory>
#include <vector>

#include "agent/http/client.h"

namespace steppe::http {

// Requests to one target, which share connections. Each one that is under way has its own. Loop thread only.
class KeptConnections {
 public:
  explicit KeptConnections(const Clock& clock) : clock_(clock) {}

  // As Client::call(). A GET that meets a connection which the peer has just closed is repeated. `was_sent` says
  // whether the peer may have got a request that has failed.
  io::Task<Result<Response>> call(Client& client, const Request& request, io::Deadline deadline, bool& was_sent);

  // Returns one that is still open, or null.
  io::Task<std::unique_ptr<io::Stream>> take();
  void add(std::unique_ptr<io::Stream> connection) { idle_.push_back({std::move(connection), clock_.now()}); }
  void close() { idle_.clear(); }

 private:
  struct Idle {
    std::unique_ptr<io::Stream> connection;
    MonoTime since;
  };

  const Clock& clock_;
  std::vector<Idle> idle_;  // the latest last
};

}  // namespace steppe::http
