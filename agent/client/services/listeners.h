#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>

#include "agent/catalog/consul/api.h"
#include "agent/catalog/copy_file.h"
#include "agent/client/containers/container_host.h"
#include "agent/client/services/service_settings.h"
#include "agent/http/server.h"
#include "init/io/scope.h"

namespace steppe::client {

// The built-in catalogue's sockets. Loop thread only.
//
//   bind_address     DNS and Consul's API on their configured ports
//   each bridge      the same, and DNS on a port of the kernel's choice that the firewall redirects port 53 to
//   127.0.0.86:53    DNS for tasks on the host's network
//
// One whose port is reserved by an allocation on the host's network is closed. One that cannot be opened is a warning,
// and is tried again.
class Listeners {
 public:
  struct Parts {
    io::Loop& loop;
    io::Network& network;
    Rng& rng;
    const ServiceSettings& settings;
    catalog::NodeCopy& copy;
    const catalog::CopyFile& copy_file;
    consul::Api& api;
    ContainerHost& containers;
  };
  Listeners(Parts parts, log::Logger logger) : parts_(parts), logger_(std::move(logger)) {}

  void reserve(const std::string& alloc_id, std::vector<uint16_t> ports);
  // Opens and closes what has to be. Quick when nothing has changed.
  io::Task<void> settle();
  // The name server for a task behind that bridge address, or with "" on the host's network. Empty: there is none.
  std::string name_server(const std::string& gateway) const;

  io::Task<void> run(std::stop_token stop);

 private:
  enum class Kind : uint8_t { kDns, kTaskDns, kHttp };
  struct Open {
    std::stop_source stop;
    std::unique_ptr<io::Scope> scope;  // null: it could not be opened
    uint16_t port = 0;
  };
  using Place = std::tuple<Kind, std::string, uint16_t>;

  std::set<Place> wanted() const;
  Result<> open(const Place& place, Open& into);
  io::Task<void> serve_http(std::unique_ptr<io::Listener> listener, std::stop_token stop);
  io::Task<void> answer_http(http::Request& request, http::ResponseWriter& writer, bool strangers);
  io::Task<void> redirect();
  io::Task<void> look_at_host();
  bool is_local(const std::string& ip) const;

  Parts parts_;
  log::Logger logger_;
  std::map<std::string, std::vector<uint16_t>> reserved_;
  std::vector<ContainerHost::BridgeInfo> bridges_;
  std::map<Place, Open> open_;
  std::set<Place> warned_;
  std::vector<io::Address> upstreams_;
  std::set<std::string> host_addresses_;  // when bind_address is a wildcard
  io::Permits settling_{parts_.loop, 1};
  io::Event changed_{parts_.loop};
  bool stopped_ = false;
};

}  // namespace steppe::client
