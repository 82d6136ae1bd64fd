#pragma once

#include <memory>
#include <set>

#include "agent/fetch/dialler.h"
#include "agent/lib/http_message/message.h"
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
  bool edge = false;  // as in Settings
};

// The connection to one receiver, which is kept between deliveries. Loop thread only.
class Sender {
 public:
  Sender(ForwardContext& context, const Receiver& receiver) : context_(context), receiver_(receiver) {}

  // Returns when Loki has answered, or the TCP of a syslog receiver has acknowledged every byte. After an error, the
  // next call must have the same lines.
  io::Task<Result<Refusal>> deliver(const std::vector<LineGroup>& groups, std::stop_token stop);

  // To be called between deliveries. For some minutes after a push, an edge node keeps its connection to Loki from
  // falling idle: a request costs a tenth of a TLS handshake.
  io::Task<void> keep_alive(std::stop_token stop);

 private:
  Url url() const;
  client::Dialler dialler() const;
  io::Deadline in_time(std::stop_token stop) const;
  io::Task<Result<tls::ClientTls>> tls_settings();
  io::Task<Result<std::vector<io::Address>>> resolve(io::Deadline deadline);
  io::Task<Result<>> connect(io::Deadline deadline);
  io::Task<bool> stays_open(Duration time, std::stop_token stop);
  io::Task<void> drop_if_closed();

  io::Task<Result<http::Response>> exchange(http::Request request, io::Deadline deadline);
  io::Task<Result<http::Response>> call(http::Request request, std::stop_token stop);
  io::Task<Result<Refusal>> push(const std::vector<LineGroup>& groups, std::stop_token stop);
  io::Task<Result<Refusal>> push_halves(const std::vector<LineGroup>& groups, std::stop_token stop);

  io::Task<Result<>> write_acknowledged(const std::string& bytes, io::Deadline deadline);
  io::Task<Result<Refusal>> send_frames(std::vector<std::string> messages, std::stop_token stop);
  io::Task<Result<Refusal>> send_datagrams(std::vector<std::string> messages, io::Deadline deadline);

  ForwardContext& context_;
  const Receiver& receiver_;
  std::unique_ptr<io::Stream> connection_;
  const io::Stream* socket_ = nullptr;  // is connection_, or lies below its TLS
  size_t acknowledged_ = 0;  // syslog messages of the present delivery
  MonoTime last_push_, last_request_;
};

}  // namespace steppe::logs
