#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "agent/client/services/service_settings.h"
#include "agent/http/message.h"
#include "init/base/log.h"
#include "init/io/scope.h"

namespace steppe::endpoint {
class Caller;
class Dispatcher;
}  // namespace steppe::endpoint
namespace steppe::schema {
class Node;
class SidecarIdentity;
class SidecarRoutes;
}  // namespace steppe::schema

namespace steppe::client {

class AllocServices;
class ContainerHost;
struct Prober;
struct ServiceSpec;

// A node's part in the service catalogue, and its way to a real Consul and a real Vault. Loop thread only.
class ServiceHost {
 public:
  // All references outlive it.
  ServiceHost(io::Loop& loop, Rng& rng, log::Logger logger, endpoint::Caller& caller, ContainerHost& containers,
              ServiceSettings settings);
  ~ServiceHost();
  void add_methods(endpoint::Dispatcher& dispatcher);

  // Before the node's first task: finds out which catalogue it uses, and opens the listeners.
  io::Task<void> start(std::function<const schema::Node&()> node, io::Scope& scope);
  // The node attributes of Consul and Vault, as last known. `attributes_changed` hears of later ones.
  const std::map<std::string, std::string>& attributes() const { return attributes_; }
  std::function<void()> attributes_changed;
  // Fails unless the servers that answer are of the cluster that this node works for. Set before start().
  std::function<io::Task<Result<>>()> vouch_for_servers;

  // ---- For allocations ----

  void enroll(const std::string& alloc_id, AllocServices* services);  // null: it is gone
  void reserve(const std::string& alloc_id, std::vector<uint16_t> ports);
  void publish(const std::string& alloc_id, std::vector<ServiceSpec> services);
  void script_has_run(const std::string& check_id, std::string_view status, const std::string& output);
  io::Loop& loop() const { return loop_; }
  Prober prober() const;
  ContainerHost& containers() const { return containers_; }
  std::string node_address() const;

  // ---- For tasks ----

  // Before a task starts: frees the ports that it needs. Returns the name server for a task behind that bridge address,
  // or with "" on the host's network; empty when there is none.
  io::Task<std::string> name_server(std::string gateway);
  // Whether tasks need a token for Consul's API, and a workload identity is one.
  bool takes_identities() const { return built_in_ && settings_.acls; }
  // A blocking query of a template. `target` is a route of Consul's API, or of Nomad's that lists services.
  io::Task<Result<http::Response>> ask_consul(std::string target, uint64_t index, Secret identity,
                                              std::stop_token stop);
  io::Task<Result<http::Response>> ask_nomad(std::string target, uint64_t index, std::stop_token stop);
  providers::Vault* vault() const { return vault_.get(); }  // null: none is configured

  // ---- For Connect ----

  // A new key, and the servers' certificate for it.
  io::Task<Result<>> sign_sidecar(std::string alloc_id, std::string service, schema::SidecarIdentity& into,
                                  std::stop_token stop);
  // Adds what the catalogue says to `routes`, once its index has passed `seen` or at the deadline. Returns that index.
  io::Task<Result<uint64_t>> route_sidecar(schema::SidecarRoutes& routes, uint64_t seen, io::Deadline deadline);
  uint16_t consul_port() const { return built_in_ ? settings_.http_port : 0; }  // 0: this node serves none

 private:
  struct Parts;
  io::Task<void> choose_catalog(std::stop_token stop);
  io::Task<void> watch_providers(std::stop_token stop);
  io::Task<bool> look_at_providers(std::stop_token stop);
  void remember(const char* file, std::string_view text);

  io::Loop& loop_;
  Rng& rng_;
  log::Logger logger_;
  endpoint::Caller& caller_;
  ContainerHost& containers_;
  const ServiceSettings settings_;
  std::unique_ptr<io::Network> network_;
  std::function<const schema::Node&()> node_;
  std::unique_ptr<Parts> parts_;
  std::unique_ptr<providers::Vault> vault_;
  std::map<std::string, AllocServices*, std::less<>> allocs_;
  std::map<std::string, std::string> attributes_;
  bool built_in_ = true, has_outside_services_ = false;
};

}  // namespace steppe::client
