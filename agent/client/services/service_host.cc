#include "agent/client/services/service_host.h"

#include <format>

#include "agent/client/dns/records.h"
#include "agent/client/ingress/node_ingress.h"
#include "agent/client/lifecycle/task_hours.h"
#include "agent/client/network/guarded_sockets.h"
#include "agent/client/services/catalog_readers.h"
#include "agent/client/services/listeners.h"
#include "agent/client/services/outside_probe.h"
#include "agent/client/services/reporter.h"
#include "agent/client/services/sidecar_routes.h"
#include "agent/ingress/ingress_job.h"
#include "agent/model/dns_fault.h"
#include "agent/model/groups/docker_life_cycle.h"
#include "agent/model/groups/one_off_job.h"
#include "agent/model/groups/private_ports.h"
#include "agent/model/groups/together.h"
#include "agent/model/hub/model_source.h"
#include "agent/model/schedule/hours.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/codec.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/services/catalog/copy_file.h"
#include "agent/services/catalog/dns/message.h"
#include "agent/services/catalog/dns/zone.h"
#include "agent/services/catalog/node_checks.h"
#include "agent/services/providers/consul_agent.h"
#include "agent/tls/service_mesh.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/io/posix_net.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::client {
namespace {

// In the client's state directory. The first holds "built-in" or "consul".
constexpr const char* kCatalogFile = "catalog";
constexpr const char* kOutsideFile = "outside-services";
constexpr Duration kFirstLook = std::chrono::seconds(2), kLookAgain = std::chrono::seconds(5);
constexpr Duration kLookAtKnown = std::chrono::minutes(1), kCatalogNameLimit = std::chrono::seconds(5);
constexpr Duration kSignLimit = std::chrono::seconds(10);

// Leaves out the output of checks, and then all services.
Result<> fit_to_limit(schema::ServiceSet& set) {
  if (set.ByteSizeLong() <= catalog::kLargestServiceSet) return {};
  for (schema::ServiceInstance& service : *set.mutable_services()) {
    for (schema::CheckState& check : *service.mutable_checks()) check.clear_output();
  }

  const size_t bytes = set.ByteSizeLong();
  if (bytes <= catalog::kLargestServiceSet) return {};
  set.clear_services();
  return {Code::kExhausted, std::format("the allocation's services are not listed: they take {} KiB, and the limit is "
                                        "{} KiB. Use fewer or shorter tags and meta",
                                        bytes >> 10, catalog::kLargestServiceSet >> 10)};
}

io::Task<endpoint::Outcome<>> show_checks(const std::map<std::string, const AllocChecks*, std::less<>>& allocs,
                                          const schema::AllocSpecificRequest& request, const endpoint::Call& call,
                                          schema::AllocChecksReply& reply) {
  const auto found = allocs.find(request.alloc_id());
  if (found == allocs.end()) {
    call.absent();
    co_return endpoint::Failure(404, Code::kNotFound, std::format("Unknown allocation \"{}\"", request.alloc_id()));
  }
  STEPPE_CO_TRY_VOID(call.authorise(found->second->alloc().namespace_()));
  found->second->show_checks(reply);
  co_return endpoint::Outcome<>();
}

Listeners::Workload workload_of(const std::map<std::string, const AllocChecks*, std::less<>>& allocs) {
  Listeners::Workload workload;
  for (const auto& [id, entry] : allocs) {
    if (entry->finished()) continue;

    workload.any = true;
    for (const auto& port : entry->alloc().allocated_resources().shared().ports())
      workload.has_port_53 = workload.has_port_53 || port.value() == dns::kDnsPort;
  }
  return workload;
}

// A check is the job's own, and reaches what its tasks reach.
io::Task<std::string> address_for_check(ServiceHost* services, Rng* rng, std::string host, io::Deadline deadline) {
  const resolver::CatalogLookup lookup = services->catalog_lookup();
  std::string trusted = co_await lookup(host, std::move(deadline));
  if (trusted.empty() || services->last_known_catalog() == nullptr) co_return trusted;
  co_return catalog_address(*services->last_known_catalog(), host, *rng);
}

io::Task<ProbeResult> probe_with_pass(Prober with, const CheckSpec& spec, io::Deadline deadline) {
  const std::unique_ptr<io::Network> passing = network::network_with_pass(with.loop, spec.private_alloc_id);
  const Prober own{with.loop, *passing, with.rng, with.catalog};
  co_return co_await probe_network(own, spec, std::move(deadline));
}

// Until a node has the rules of private ports, it keeps the ports of routes closed.
io::Task<void> await_copy(io::Loop& loop, catalog::NodeCopy& copy) {
  (void)co_await copy.wait_known(io::Deadline::in(loop, kCatalogNameLimit));
}

std::vector<std::string> topics_of_sidecar(const schema::SidecarRoutes& routes) {
  std::vector<std::string> topics{topic::kIntentions};
  if (!routes.outbound().empty()) topics.emplace_back(topic::kMesh);
  for (const schema::SidecarUpstream& upstream : routes.upstreams())
    topics.push_back(topic::service(upstream.service()));
  return topics;
}

// An instance's address may be another name of the catalogue, which DNS follows.
void want_aliases(catalog::NodeCopy& copy) {
  const catalog::Catalog& known = *copy.last_known();
  if (known.topics.contains(topic::kEverything)) return;
  known.each_endpoint([&](const catalog::Endpoint& one) { copy.want(dns::topic_of_host(one.address())); });
}

}  // namespace

struct ServiceHost::Parts {
  Parts(ServiceHost& host, endpoint::Caller& caller)
      : reporter(host.loop_, host.rng_, caller, host.logger_, host.settings_.region),
        copy(host.loop_, host.rng_, caller, host.logger_,
             {host.settings_.region, [&host]() -> const schema::Node& { return host.node_(); },
              [this, &host] {
                reporter.repeat_all();
                // Restored servers may list the services of a task that has paused since.
                for (const auto& [id, checks] : host.allocs_) {
                  if (has_hours(checks->alloc())) reporter.repeat(id);
                }
                api.catalog_read_whole();
              },
              [&host] { return host.vouch_for_servers(); },
              std::bind_front(&Parts::copy_changed, this, std::cref(host)), host.settings_.edge,
              host.containers_ == nullptr ? std::vector<kernel::IpPrefix>() : host.containers_->subnets()}),
        copy_file(host.loop_, host.logger_, host.settings_.state_dir),
        api(host.loop_, caller, copy, api_settings(host)),
        dns(host.loop_, host.rng_, host.logger_, copy, host.settings_.state_dir),
        consul(host.loop_, *host.network_, host.rng_, host.settings_.consul),
        consul_agent(host.loop_, consul, host.logger_, "_nomad-task-"),
        ingress({host.loop_, caller, host.containers_, host.settings_.region,
                 [&host]() -> const schema::Node& { return host.node_(); }}) {
    if (host.containers_ == nullptr) return;

    const auto workload = [&host] { return workload_of(host.allocs_); };
    listeners.emplace(
        Listeners::Parts{host.loop_, *host.network_, host.rng_, host.settings_, dns, api, *host.containers_, workload},
        host.logger_);
  }

  void copy_changed(const ServiceHost& host, const catalog::NodeCopy::Change& change) {
    copy_file.changed(*copy.last_known());
    dns.catalog_changed(change);
    want_aliases(copy);
    if (host.containers_ != nullptr && (change.whole || change.name_rules)) {
      host.containers_->set_port_rules(copy.last_known()->name_rules.ports(), host.node_().id(),
                                       ContainerHost::RulesAre::kCurrent);
    }

    for (const std::string& id : change.sets) {
      if (!host.allocs_.contains(id)) continue;

      // An instance that an operator has deleted is not reported again when a server restarts.
      const schema::ServiceSet* listed = copy.last_known()->find(id);
      schema::ServiceSet rest = listed == nullptr ? schema::ServiceSet() : *listed;
      rest.set_id(id);
      catalog::drop_inherited_checks(rest);
      reporter.amend(rest);
    }
  }

  consul::Api::Settings api_settings(ServiceHost& host) {
    const auto self = [&host] { return host.consul_node(); };
    const auto publish = [this, &host](const schema::ServiceSet& set) {
      if (!std::exchange(host.has_outside_services_, true)) host.remember(kOutsideFile, "");
      reporter.set(set);
    };
    return {host.settings_.region,
            host.settings_.acls,
            host.settings_.certificates,
            self,
            publish,
            [this](io::Deadline deadline) { return reporter.flush(std::move(deadline)); },
            std::bind_front(probe_outside, std::ref(host)),
            std::bind_front(&ServiceHost::asker_at, &host)};
  }

  Reporter reporter;
  catalog::NodeCopy copy;
  catalog::CopyFile copy_file;
  consul::Api api;
  DnsProcess dns;
  std::optional<Listeners> listeners;
  providers::HttpPeer consul;
  providers::ConsulAgent consul_agent;
  NodeIngress ingress;
};

ServiceHost::ServiceHost(io::Loop& loop, Rng& rng, log::Logger logger, endpoint::Caller& caller,
                         ContainerHost* containers, ServiceSettings settings, std::unique_ptr<io::Network> network)
    : loop_(loop),
      rng_(rng),
      logger_(std::move(logger)),
      caller_(caller),
      containers_(containers),
      settings_(std::move(settings)),
      network_(network ? std::move(network) : io::make_posix_network(loop)),
      parts_(std::make_unique<Parts>(*this, caller)) {
  if (containers_ != nullptr) {
    containers_->name_server = [this](std::string gateway) { return name_server(std::move(gateway)); };
    containers_->name_server_fault = [this] { return parts_->dns.fault(); };
    containers_->resolve_by(catalog_lookup());
    containers_->on_release = [this] { announce_own_tasks(); };
    containers_->await_port_rules = [this] { return await_copy(loop_, parts_->copy); };
  }
  parts_->dns.fault_changed = [this] {
    if (parts_->dns.fault().empty()) attributes_.erase(model::kDnsFaultAttribute);
    else attributes_[model::kDnsFaultAttribute] = parts_->dns.fault();
    if (attributes_changed) attributes_changed();
  };
  if (!settings_.vault) return;

  providers::VaultSettings vault = *settings_.vault;
  vault.peer.catalog = catalog_lookup();
  vault_ = providers::make_http_vault(loop, *network_, rng, std::move(vault));
}

ServiceHost::~ServiceHost() = default;

void ServiceHost::add_methods(endpoint::Dispatcher& dispatcher) {
  parts_->api.add_methods(dispatcher);
  parts_->ingress.add_methods(dispatcher);
  dispatcher.add<endpoint::Method::kAllocationsChecks>(
      loop_, [this](const auto& request, const endpoint::Call& call, auto& reply) {
        return show_checks(allocs_, request, call, reply);
      });
}

void ServiceHost::remember(const char* file, std::string_view text) {
  const auto directory = kernel::Beneath::at(settings_.state_dir);
  const Result<> written = directory.ok() ? directory->write(file, as_bytes(text), 0600) : directory.error();
  if (!written.ok()) logger_.warn("a state file of the service catalogue was not saved", {{"error", written.error()}});
}

// Only a first start looks. After that an outage of Consul, or a Consul that runs as a job, changes nothing.
io::Task<void> ServiceHost::choose_catalog(std::stop_token stop) {
  const std::string before = kernel::read_host_file(settings_.state_dir + "/" + kCatalogFile).value_or("");
  built_in_ = settings_.catalog == ServiceSettings::Catalog::kFound
                  ? before != "consul"
                  : settings_.catalog == ServiceSettings::Catalog::kBuiltIn;
  if (settings_.catalog == ServiceSettings::Catalog::kFound && before.empty()) {
    built_in_ =
        !(co_await providers::ask_consul_about_itself(parts_->consul, io::Deadline::in(loop_, kFirstLook, stop))).ok();
  }
  const char* name = built_in_ ? "built-in" : "consul";
  if (before.empty() && settings_.catalog == ServiceSettings::Catalog::kFound) remember(kCatalogFile, name);
  attributes_ = {{"steppe.service_catalog", name}};

  // Groups that stay together find each other by the built-in name server.
  std::vector<std::string> features{model::kDockerFeature, model::kCheckFeature, hub::kModelsFeature,
                                    model::kOneOffFeature, model::kOrderFeature, ingress::kRelayFeature};
  if (built_in_ && settings_.resolves_for_tasks) features.emplace_back(model::kTogetherFeature);
  if (containers_ != nullptr && !containers_->network_modes().empty())
    features.insert(features.end(),
                    {model::kImagePortFeature, model::kPrivatePortsFeature, model::kRoutedPortsFeature});
  if (containers_ != nullptr) containers_->has_real_consul = !built_in_;
  attributes_[model::kJobFeaturesAttribute] = join(features, ",");
  attributes_[model::kSchedulesAttribute] = "true";
  if (!built_in_) co_return;
  attributes_.insert({{"consul.version", std::string(consul::kVersion)},
                      {"consul.datacenter", node_().datacenter()},
                      {"consul.server", "false"},
                      {"consul.connect", "true"},
                      {"unique.consul.name", node_().name()}});
}

// An attribute stays through an outage: jobs that are constrained on it must not be moved for that. True: all answer.
io::Task<bool> ServiceHost::look_at_providers(std::stop_token stop) {
  const std::map<std::string, std::string> before = attributes_;
  bool all = true;
  if (!built_in_) {
    const auto facts =
        co_await providers::ask_consul_about_itself(parts_->consul, io::Deadline::in(loop_, kFirstLook, stop));
    all = facts.ok();
    if (all) {
      attributes_["consul.version"] = facts->version;
      attributes_["consul.datacenter"] = facts->datacenter;
      attributes_["unique.consul.name"] = facts->node_name;
    } else if (attributes_.emplace("consul.connect", "false").second) {
      logger_.warn(
          "Consul does not answer: jobs with its services are not placed here until it does, or service_catalog has "
          "mode = \"built-in\"",
          {{"error", facts.error()}});
    }
  }
  if (vault_) {
    const auto version = co_await vault_->version(stop);
    all = all && version.ok();
    if (version.ok()) attributes_["vault.version"] = *version;
    if (version.ok()) attributes_["vault.accessible"] = "true";
    if (version.ok()) attributes_["plugins.secrets.vault.version"] = "1.0.0";
    if (!version.ok() && attributes_.emplace("vault.accessible", "false").second) {
      logger_.warn("Vault does not answer: jobs that need it are not placed here until it does",
                   {{"error", version.error()}});
    }
  }
  if (attributes_ != before && attributes_changed && !stop.stop_requested()) attributes_changed();
  co_return all;
}

io::Task<void> ServiceHost::watch_providers(std::stop_token stop) {
  while (!stop.stop_requested()) {
    const bool all = co_await look_at_providers(stop);
    (void)co_await io::sleep_for(loop_, all ? kLookAtKnown : kLookAgain, stop);
  }
}

io::Task<void> ServiceHost::start(std::function<const schema::Node&()> node, io::Scope& scope) {
  node_ = std::move(node);
  const std::stop_token stop = scope.token();
  co_await choose_catalog(stop);

  CatalogReaderParts reading{
      loop_, caller_, parts_->copy, settings_, [this] { return consul_node(); }, vouch_for_servers};
  reader_ =
      built_in_ ? make_built_in_reader(std::move(reading)) : make_consul_reader(std::move(reading), parts_->consul);

  std::optional<catalog::Catalog> kept = co_await parts_->copy_file.load();
  if (kept && containers_ != nullptr)
    containers_->set_port_rules(kept->name_rules.ports(), node_().id(), ContainerHost::RulesAre::kRecalled);
  if (kept) parts_->copy.recall(*std::move(kept));
  announce_own_tasks();
  if (!built_in_) co_await parts_->dns.dismiss();
  else if (parts_->listeners) co_await parts_->listeners->start();

  scope.spawn(parts_->copy_file.run(stop));
  scope.spawn(parts_->reporter.run(node_, stop));
  scope.spawn(parts_->copy.run(stop));
  if (!built_in_ || vault_) scope.spawn(watch_providers(stop));
  if (!built_in_) co_return scope.spawn(parts_->consul_agent.run(stop));
  // Their TTLs must run, whether anybody asks or not.
  if (kernel::read_host_file(settings_.state_dir + "/" + kOutsideFile).ok()) (void)parts_->copy.get();
  scope.spawn(parts_->api.run(stop));
  if (parts_->listeners) scope.spawn(parts_->listeners->run(stop));
}

void ServiceHost::enroll(const std::string& alloc_id, const AllocChecks* checks) {
  if (checks == nullptr) {
    allocs_.erase(alloc_id);
    parts_->copy.forget_own(alloc_id);
    return;
  }
  allocs_[alloc_id] = checks;
  const auto lacks_space = [](const network::Attachment* attachment) { return attachment->spec.tenant.empty(); };
  if (containers_ != nullptr && std::ranges::any_of(containers_->attachments(), lacks_space)) announce_own_tasks();

  // A node with work has the catalogue before it is first asked, which may be after it has lost the servers.
  // The rules of private ports come with it.
  if (built_in_ || containers_ != nullptr) (void)parts_->copy.get();
}

void ServiceHost::reserve(const std::string& alloc_id, std::vector<uint16_t> ports) {
  if (parts_->listeners) parts_->listeners->reserve(alloc_id, std::move(ports));
  if (containers_ == nullptr) return;

  const AllocChecks& own = *allocs_.at(alloc_id);
  if (own.finished()) containers_->drop_private_ports(alloc_id);
  else containers_->follow_private_ports(own.alloc());
}

Result<> ServiceHost::publish(const std::string& alloc_id, std::vector<ServiceSpec> services) {
  schema::ServiceSet set;
  set.set_id(alloc_id);
  std::vector<schema::ConsulRegistration> for_consul;
  for (ServiceSpec& service : services) {
    if (!built_in_ && service.instance.provider() == "consul") for_consul.push_back(consul_registration(service));
    else *set.add_services() = std::move(service.instance);
  }
  if (!built_in_) parts_->consul_agent.set(alloc_id, for_consul);
  if (!set.services().empty()) (void)parts_->copy.get();  // by which a restore of the servers is noticed

  const Result<> fits = fit_to_limit(set);
  parts_->reporter.set(set);
  offer_to_copy(std::move(set));
  return fits;
}

io::Task<void> ServiceHost::flush(io::Deadline deadline) { (void)co_await parts_->reporter.flush(std::move(deadline)); }

// With what the servers would add to it.
void ServiceHost::offer_to_copy(schema::ServiceSet set) {
  const schema::Allocation& alloc = allocs_.at(set.id())->alloc();
  set.set_namespace_(alloc.namespace_());
  set.set_job_id(alloc.job_id());
  set.set_node_id(node_().id());
  set.set_datacenter(node_().datacenter());
  set.set_node_name(node_().name());
  set.set_node_address(node_address());
  parts_->copy.offer_own(std::move(set));
}

void ServiceHost::script_has_run(const std::string& check_id, std::string_view status, const std::string& output) {
  if (!built_in_) parts_->consul_agent.update_check(check_id, std::string(status), output);
}

io::Task<ProbeResult> ServiceHost::probe(const CheckSpec& spec, io::Deadline deadline) {
  const Prober with{loop_, *network_, rng_, std::bind_front(address_for_check, this, &rng_)};
  if (containers_ == nullptr || spec.private_alloc_id.empty()) return probe_network(with, spec, std::move(deadline));
  return probe_with_pass(with, spec, std::move(deadline));
}

NodeIngress& ServiceHost::ingress() const { return parts_->ingress; }

const catalog::Catalog* ServiceHost::last_known_catalog() { return parts_->copy.last_known(); }

resolver::CatalogLookup ServiceHost::catalog_lookup() { return std::bind_front(&ServiceHost::address_of, this); }

io::Task<std::string> ServiceHost::address_of(std::string host, io::Deadline deadline) {
  if (!reader_ || !built_in_) co_return "";

  deadline.at = std::min(deadline.at, loop_.now() + kCatalogNameLimit);
  Result<> known = co_await parts_->copy.fetch(dns::topic_of_host(host), deadline);
  if (known.ok()) known = co_await parts_->copy.wait_known(std::move(deadline));
  if (settings_.acls) {
    co_return known.ok() ? trusted_address(*last_known_catalog(), host, rng_)
                         : resolver::refusal("this node has no copy of the service catalogue yet");
  }
  co_return known.ok() ? catalog_address(*last_known_catalog(), host, rng_) : "";
}

schema::ConsulNode ServiceHost::consul_node() const {
  schema::ConsulNode out;
  out.set_id(node_().id());
  out.set_node(node_().name());
  out.set_datacenter(node_().datacenter());
  out.set_address(node_address());
  return out;
}

std::string ServiceHost::node_address() const {
  const auto found = node_().attributes().find("unique.network.ip-address");
  return found == node_().attributes().end() ? "127.0.0.1" : found->second;
}

// The record of an earlier release has no namespace.
std::string ServiceHost::space_of(const network::Attachment& attachment) const {
  if (!attachment.spec.tenant.empty()) return attachment.spec.tenant;

  const auto owner = allocs_.find(attachment.spec.id.substr(0, attachment.spec.id.find('.')));
  return owner == allocs_.end() ? "" : owner->second->alloc().namespace_();
}

std::string ServiceHost::asker_at(const std::string& remote) const {
  const std::string ip = or_default(io::Address::parse(remote)).ip;
  const Result<kernel::IpAddress> address = kernel::IpAddress::parse(ip.empty() ? remote : ip);
  if (containers_ == nullptr || !address.ok()) return "";

  for (const network::Attachment* attachment : containers_->attachments()) {
    if (attachment->ipv4 == *address || attachment->ipv6 == *address) return space_of(*attachment);
  }
  return "";
}

void ServiceHost::announce_own_tasks() {
  if (containers_ == nullptr || !built_in_) return;

  std::vector<dns::Record> records;
  for (const network::Attachment* attachment : containers_->attachments())
    add_dns_records(*attachment, space_of(*attachment), records);
  parts_->dns.set_own_tasks(std::move(records));
}

io::Task<std::string> ServiceHost::name_server(std::string gateway) {
  if (!built_in_) co_return "";
  if (!gateway.empty()) announce_own_tasks();
  co_await parts_->listeners->settle();
  co_return parts_->listeners->name_server(gateway);
}

io::Task<Result<schema::SidecarIdentity>> ServiceHost::sign_sidecar(std::string alloc_id, std::string service,
                                                                    std::stop_token stop) {
  STEPPE_CO_TRY(const tls::KeyPair key, tls::make_key_pair());
  schema::ConnectSignRequest request;
  request.mutable_write()->set_region(settings_.region);
  request.set_service(std::move(service));
  request.set_public_key(key.public_key);
  request.set_datacenter(node_().datacenter());
  request.set_node_id(node_().id());
  request.set_secret_id(node_().secret_id());
  request.set_alloc_id(std::move(alloc_id));
  endpoint::CallContext context{.home = &loop_,
                                .token = Secret(request.secret_id()),
                                .peer = {.role = endpoint::CertificateRole::kClient},
                                .deadline = io::Deadline::in(loop_, kSignLimit, std::move(stop))};
  const auto reply = co_await caller_.call<endpoint::Method::kConnectSignSidecar>(request, std::move(context));
  if (!reply.ok()) co_return Error(reply.error());

  schema::SidecarIdentity identity;
  identity.set_certificate((*reply)->certificate());
  identity.set_key(key.private_key.reveal());
  identity.set_authority((*reply)->authority().certificate());
  identity.set_authority_id((*reply)->authority_id());
  co_return identity;
}

io::Task<Result<uint64_t>> ServiceHost::route_sidecar(schema::SidecarRoutes& routes, uint64_t seen,
                                                      io::Deadline deadline) {
  const std::vector<std::string> topics = topics_of_sidecar(routes);
  for (const std::string& name : topics) parts_->copy.want(name);
  for (const std::string& name : topics) STEPPE_CO_TRY_VOID(co_await parts_->copy.fetch(name, deadline));
  STEPPE_CO_TRY_VOID(co_await parts_->copy.wait_ready(deadline));

  // After a restore of the servers the index may have fallen.
  const auto moved = [&](const catalog::Catalog& now) { return routes_index(now, routes) == seen ? seen : UINT64_MAX; };
  co_await parts_->copy.wait_past(seen, moved, deadline);
  add_catalog(*parts_->copy.get(), node_().datacenter(), routes);
  co_return routes_index(*parts_->copy.get(), routes);
}

io::Task<Result<>> ServiceHost::intercept(std::string alloc_id, network::Interception rules) {
  if (containers_ == nullptr) co_return Error(Code::kUnsupported, "this node has no network namespaces");

  STEPPE_CO_TRY(const kernel::Fd space, containers_->network_namespace(alloc_id));
  co_return co_await io::run_blocking(loop_, [&] { return network::intercept(space, rules); });
}

}  // namespace steppe::client
