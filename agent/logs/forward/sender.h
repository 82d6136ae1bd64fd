#pragma once

#include <memory>
#include <set>

#include "agent/lib/resolver/resolver.h"
#include "agent/logs/forward/counters.h"
#include "agent/logs/forward/encoding.h"
#include "agent/logs/forward/loki_refusal.h"
#include "agent/tls/tls_stream.h"
#include "init/base/log.h"
#include "init/base/rng.h"

namespace steppe::logs {

// What all forwarding on one loop shares. It outlives what is made with it.
struct ForwardContext {
  io::Loop& loop;
  io::Network& network;
  Rng& rng;
  log::Logger logger;
  Counters& counters;
  std::string node_name;
  std::string records_dir;  // made when it is needed
  resolver::CatalogLookup catalog = {};
  io::Permits readers{loop, 1};  // of the pool's threads
  std::multiset<std::string> troubles = {};  // has a clause for each feed whose receiver keeps failing
  std::function<void()> troubles_changed = [] {};
};

// The connection to one receiver. Loop thread only.
class Sender {
 public:
  Sender(ForwardContext& context, const Receiver& receiver) : context_(context), receiver_(receiver) {}

  // After an error, the same lines should be sent again.
  io::Task<Result<Refusal>> deliver(const std::vector<LineGroup>& groups, io::Deadline deadline);

 private:
  io::Task<Result<tls::ClientTls>> tls_settings();
  io::Task<Result<std::vector<io::Address>>> resolve(io::Deadline deadline);
  io::Task<Result<>> ensure_connected(io::Deadline deadline);

  io::Task<Result<Refusal>> push(const std::vector<LineGroup>& groups, io::Deadline deadline);
  io::Task<Result<Refusal>> push_halves(const std::vector<LineGroup>& groups, io::Deadline deadline);
  io::Task<Result<Refusal>> send_frames(std::vector<std::string> messages, io::Deadline deadline);
  io::Task<Result<Refusal>> send_datagrams(std::vector<std::string> messages, io::Deadline deadline);

  ForwardContext& context_;
  const Receiver& receiver_;
  std::unique_ptr<io::Stream> connection_;
};

}  // namespace steppe::logs
