#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <string>

#include "agent/services/proxy/balancer.h"
#include "agent/services/proxy/sidecar_files.h"
#include "agent/tls/service_mesh.h"
#include "init/io/scope.h"

namespace steppe::proxy {

// The proxy of one service. Loop thread only.
//
//   its public port     takes mutual TLS from the services that intentions allow, and passes it to the local service
//   an upstream's port  takes plain TCP from the group, and passes it by mutual TLS to a healthy instance
//   the outbound port   takes what the firewall redirects, and passes it to the service whose virtual address was dialled
//   an exposed port     takes plain HTTP from anybody, and passes requests for the listed paths to the local service
class Sidecar {
 public:
  static constexpr size_t kMostConnections = 8192;  // on all ports together

  // `tell` hears of each problem, and of the same one again after a minute.
  using Tell = std::function<void(const std::string& problem)>;
  Sidecar(io::Loop& loop, io::Network& network, Tell tell) : loop_(loop), network_(network), tell_(std::move(tell)) {}

  // These three come before run(). The setters may be repeated: connections stay, but for those of a source that is denied.
  Result<> open_ports(const Routes& routes);
  Result<> set_identity(const Identity& identity);
  void set_routes(const Routes& routes);

  io::Task<void> run(std::stop_token stop);

  // Where a port of the routes listens, for those that are given as port 0.
  io::Address bound(size_t position) const { return ports_.at(position).listener->local(); }

 private:
  struct Counts {
    uint64_t total = 0, active = 0, failed = 0, sent = 0, received = 0;
  };
  struct Upstream {
    std::string service;
    Balancer balancer;
    Counts counts;
    bool denied = false;  // of a virtual one
  };
  struct Port {
    enum class Kind : uint8_t { kPublic, kUpstream, kOutbound, kExposed, kMetrics } kind;
    std::unique_ptr<io::Listener> listener;
    std::string address;
    size_t upstream = 0;
  };
  struct Caller {
    std::string service;
    io::Scope* connection;
  };
  using Stream = std::unique_ptr<io::Stream>;
  using Link = std::unique_ptr<tls::MeshLink>;

  io::Task<void> accept_all(const Port& port, io::Scope& scope);
  io::Task<void> serve(const Port& port, Stream stream, std::stop_token stop);
  io::Task<Result<>> serve_public(Stream stream, io::Scope& connection);
  io::Task<Result<>> serve_upstream(Upstream& upstream, Stream stream, io::Scope& connection);
  io::Task<Result<>> serve_outbound(Stream stream, io::Scope& connection);
  Result<std::shared_ptr<Upstream>> find_virtual(const std::string& address) const;
  void set_virtual_upstreams(const Routes& routes);
  io::Task<Result<>> serve_http(const Port& port, Stream stream, std::stop_token stop);
  io::Task<Result<Link>> dial(const Upstream& upstream, std::string address, std::stop_token stop);
  io::Task<Result<Stream>> dial_local(std::string address, std::stop_token stop);
  Result<> admit(const std::string& source) const;
  std::string metrics() const;
  void report(const std::string& problem);

  io::Loop& loop_;
  io::Network& network_;
  const Tell tell_;
  tls::MeshCredentials credentials_;
  Routes routes_;
  std::vector<Port> ports_;
  std::deque<Upstream> upstreams_;
  std::map<std::pair<std::string, std::string>, std::shared_ptr<Upstream>> virtual_;  // by address and name
  Counts local_;
  std::list<Caller> callers_;
  size_t connections_ = 0;
  io::Event routes_changed_{loop_};
  std::map<std::string, MonoTime> told_;
};

}  // namespace steppe::proxy
