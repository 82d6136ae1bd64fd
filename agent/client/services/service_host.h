#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "agent/client/services/service_mesh.h"
#include "agent/client/services/service_registry.h"
#include "agent/client/services/service_settings.h"
#include "agent/client/templates/catalog_reader.h"
#include "init/base/log.h"
#include "init/io/scope.h"

namespace steppe::catalog {
class Catalog;
}
namespace steppe::endpoint {
class Caller;
class Dispatcher;
}  // namespace steppe::endpoint
namespace steppe::network {
struct Attachment;
}
namespace steppe::schema {
class ConsulNode;
class Node;
}  // namespace steppe::schema

namespace steppe::client {

class ContainerHost;
class NodeIngress;

// A node's part in the service catalogue, and its way to a real Consul and a real Vault. Loop thread only.
class ServiceHost final : public ServiceRegistry, public ServiceMesh {
 public:
  // All references outlive it, and so does `containers`. Without that, as in a simulation, it opens no port. A null
  // `network` is the machine's own.
  ServiceHost(io::Loop& loop, Rng& rng, log::Logger logger, endpoint::Caller& caller, ContainerHost* containers,
              ServiceSettings settings, std::unique_ptr<io::Network> network = nullptr);
  ~ServiceHost() override;
  void add_methods(endpoint::Dispatcher& dispatcher);

  // Before the node's first task: finds out which catalogue it uses, and opens the listeners.
  io::Task<void> start(std::function<const schema::Node&()> node, io::Scope& scope);
  // The node attributes of Consul and Vault, as last known. `attributes_changed` hears of later ones.
  const std::map<std::string, std::string>& attributes() const { return attributes_; }
  std::function<void()> attributes_changed;
  // Fails unless the servers that answer are of the cluster that this node works for. Set before start().
  std::function<io::Task<Result<>>()> vouch_for_servers;

  // ---- For allocations ----

  void enroll(const std::string& alloc_id, const AllocChecks* checks) override;
  void reserve(const std::string& alloc_id, std::vector<uint16_t> ports) override;
  Result<> publish(const std::string& alloc_id, std::vector<ServiceSpec> services) override;
  // Returns when the servers have all that was published, or at the deadline.
  io::Task<void> flush(io::Deadline deadline);
  io::Task<ProbeResult> probe(const CheckSpec& spec, io::Deadline deadline) override;
  void script_has_run(const std::string& check_id, std::string_view status, const std::string& output) override;
  std::string node_address() const override;

  // ---- For tasks ----

  // Before a task starts: frees the ports that it needs. Returns the name server for a task behind that bridge address,
  // or with "" on the host's network; empty when there is none.
  io::Task<std::string> name_server(std::string gateway);
  CatalogReader& catalog() const { return *reader_; }  // after start()
  NodeIngress& ingress() const;
  const catalog::Catalog* last_known_catalog();  // null: none yet
  providers::Vault* vault() const { return vault_.get(); }  // null: none is configured
  // For the agent's own requests. It knows nothing before start(), and on a node that uses a real Consul.
  resolver::CatalogLookup catalog_lookup();

  io::Task<Result<schema::SidecarIdentity>> sign_sidecar(std::string alloc_id, std::string service,
                                                         std::stop_token stop) override;
  io::Task<Result<uint64_t>> route_sidecar(schema::SidecarRoutes& routes, uint64_t seen,
                                           io::Deadline deadline) override;
  io::Task<Result<>> intercept(std::string alloc_id, network::Interception rules) override;

 private:
  struct Parts;
  io::Task<void> choose_catalog(std::stop_token stop);
  io::Task<void> watch_providers(std::stop_token stop);
  io::Task<bool> look_at_providers(std::stop_token stop);
  io::Task<std::string> address_of(std::string host, io::Deadline deadline);
  schema::ConsulNode consul_node() const;
  void offer_to_copy(schema::ServiceSet set);
  std::string space_of(const network::Attachment& attachment) const;
  std::string asker_at(const std::string& remote) const;
  void announce_own_tasks();
  void remember(const char* file, std::string_view text);

  io::Loop& loop_;
  Rng& rng_;
  log::Logger logger_;
  endpoint::Caller& caller_;
  ContainerHost* containers_;
  const ServiceSettings settings_;
  std::unique_ptr<io::Network> network_;
  std::function<const schema::Node&()> node_;
  std::unique_ptr<Parts> parts_;
  std::unique_ptr<providers::Vault> vault_;
  std::unique_ptr<CatalogReader> reader_;
  std::map<std::string, const AllocChecks*, std::less<>> allocs_;
  std::map<std::string, std::string> attributes_;
  bool built_in_ = true, has_outside_services_ = false;
};

}  // namespace steppe::client
