#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>

#include "agent/client/containers/container_host.h"
#include "agent/client/dns/bridge_servers.h"
#include "agent/client/dns/dns_process.h"
#include "agent/client/services/service_settings.h"
#include "agent/http/server.h"
#include "agent/services/catalog/consul/api.h"
#include "init/io/scope.h"

namespace steppe::client {

// The built-in catalogue's sockets. The agent serves Consul's API on them, and its DNS process the rest. Loop thread only.
//
//   bind_address     DNS and Consul's API on their configured ports
//   each bridge      the same, and DNS on a port of the kernel's choice that the firewall redirects port 53 to
//   127.0.0.86:53    DNS for tasks on the host's network
//
// One whose port is reserved by an allocation on the host's network is closed. One that cannot be opened is a warning,
// and is tried again.
class Listeners {
 public:
  // Of the allocations that have not finished.
  struct Workload {
    bool any = false, has_port_53 = false;
  };
  struct Parts {
    io::Loop& loop;
    io::Network& network;
    Rng& rng;
    const ServiceSettings& settings;
    DnsProcess& dns;
    consul::Api& api;
    ContainerHost& containers;
    std::function<Workload()> workload;
  };
  Listeners(Parts parts, log::Logger logger) : parts_(std::move(parts)), logger_(std::move(logger)) {}

  // Before all else: takes over what an earlier agent has left.
  io::Task<void> start();

  void reserve(const std::string& alloc_id, std::vector<uint16_t> ports);
  // Opens and closes what has to be. Quick when nothing has changed.
  io::Task<void> settle();
  // The name server for a task behind that bridge address, or with "" on the host's network. Empty: there is none.
  std::string name_server(const std::string& gateway) const;

  io::Task<void> run(std::stop_token stop);

 private:
  using Place = dns::Place;

  std::set<Place> places_of(uint16_t port) const;
  std::set<Place> dns_places() const;
  void note_taken(const Place& place, const Error& error);
  io::Task<void> settle_http();
  io::Task<void> settle_dns();
  io::Task<void> serve_http(std::unique_ptr<io::Listener> listener, std::stop_token stop);
  io::Task<void> answer_http(http::Request& request, http::ResponseWriter& writer, bool strangers);
  io::Task<void> redirect();
  io::Task<void> look_at_host();
  bool is_reserved(uint16_t port) const;
  bool is_local(const std::string& ip) const;

  Parts parts_;
  log::Logger logger_;
  std::map<std::string, std::vector<uint16_t>> reserved_;
  std::vector<ContainerHost::BridgeInfo> bridges_;
  std::map<Place, std::unique_ptr<io::Scope>> http_;
  std::set<Place> taken_, warned_;  // the first are not tried again before the next round
  std::set<Place> redirected_;
  BridgeServers bridge_servers_{parts_.loop, parts_.network};
  dns::Settings dns_settings_;
  std::set<std::string> host_addresses_;  // when bind_address is a wildcard
  io::Permits settling_{parts_.loop, 1};
  io::Event changed_{parts_.loop};
  MonoTime allocs_known_at_;  // until then, those of the agent before may not have been restored
  bool stopped_ = false;
};

}  // namespace steppe::client
