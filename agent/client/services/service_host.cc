#include "agent/client/services/service_host.h"

#include <format>

#include "agent/catalog/dns/zone.h"
#include "agent/client/services/alloc_services.h"
#include "agent/client/services/listeners.h"
#include "agent/client/services/probes.h"
#include "agent/client/services/reporter.h"
#include "agent/client/services/sidecar_routes.h"
#include "agent/providers/consul_agent.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/codec.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/rpc.pb.h"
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
constexpr Duration kLookAtKnown = std::chrono::minutes(1), kTemplateWait = std::chrono::minutes(5);
constexpr Duration kSignLimit = std::chrono::seconds(10);

Result<http::Request> request_for(std::string_view target) {
  const size_t mark = std::min(target.find('?'), target.size());
  http::Request request{.method = "GET", .path = std::string(target.substr(0, mark))};
  STEPPE_TRY(request.query, http::Query::parse(target.substr(std::min(mark + 1, target.size()))));
  return request;
}

io::Task<endpoint::Outcome<>> show_checks(const std::map<std::string, AllocServices*, std::less<>>& allocs,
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

std::string nomad_services_json(const catalog::Catalog& catalog, const http::Query& query) {
  const std::string space = query.value("namespace"), name = query.value("name");
  if (name.empty()) {
    return schema::write_json(
        catalog::list_services(catalog, "nomad", [&](std::string_view one) { return one == space; })[space]);
  }
  std::vector<catalog::Endpoint> found = catalog.named(name);
  std::erase_if(found, [&](const catalog::Endpoint& one) {
    return one.service->name() != name || one.set->namespace_() != space || !catalog::is_of_provider(one, "nomad");
  });
  if (query.has("count")) catalog::choose(found, parse_uint(query.value("count")).value_or(0), query.value("key"));
  std::ranges::sort(found, {}, [](const catalog::Endpoint& one) { return one.service->id(); });
  schema::ServiceRegistrationsReply reply;
  for (const catalog::Endpoint& one : found) *reply.add_services() = one.registration();
  return schema::write_json(reply);
}

}  // namespace

struct ServiceHost::Parts {
  Parts(ServiceHost& host, endpoint::Caller& caller)
      : reporter(host.loop_, caller, host.logger_, host.settings_.region),
        copy(host.loop_, caller, host.logger_,
             {host.settings_.region, [&host]() -> const schema::Node& { return host.node_(); },
              [this] {
                reporter.repeat_all();
                api.catalog_read_whole();
              },
              [&host] { return host.vouch_for_servers(); }}),
        api(host.loop_, caller, copy, api_settings(host)),
        listeners({host.loop_, *host.network_, host.rng_, host.settings_, copy, api, host.containers_}, host.logger_),
        consul(host.loop_, *host.network_, host.rng_, host.settings_.consul),
        consul_agent(host.loop_, consul, host.logger_, "_nomad-task-") {}

  consul::Api::Settings api_settings(ServiceHost& host) {
    const auto self = [&host] {
      schema::ConsulNode out;
      out.set_id(host.node_().id());
      out.set_node(host.node_().name());
      out.set_datacenter(host.node_().datacenter());
      out.set_address(host.node_address());
      return out;
    };
    const auto publish = [this, &host](schema::ServiceSet set) {
      if (!std::exchange(host.has_outside_services_, true)) host.remember(kOutsideFile, "");
      reporter.set(std::move(set));
    };
    return {host.settings_.region,
            host.settings_.acls,
            host.settings_.certificates,
            self,
            publish,
            [this](io::Deadline deadline) { return reporter.flush(std::move(deadline)); }};
  }

  Reporter reporter;
  catalog::NodeCopy copy;
  consul::Api api;
  Listeners listeners;
  providers::HttpPeer consul;
  providers::ConsulAgent consul_agent;
};

ServiceHost::ServiceHost(io::Loop& loop, Rng& rng, log::Logger logger, endpoint::Caller& caller,
                         ContainerHost& containers, ServiceSettings settings)
    : loop_(loop),
      rng_(rng),
      logger_(std::move(logger)),
      caller_(caller),
      containers_(containers),
      settings_(std::move(settings)),
      network_(io::make_posix_network(loop)),
      parts_(std::make_unique<Parts>(*this, caller)) {
  containers_.name_server = [this](std::string gateway) { return name_server(std::move(gateway)); };
  if (!settings_.vault) return;
  providers::VaultSettings vault = *settings_.vault;
  vault.peer.resolve = [this](const std::string& host) {
    const catalog::Catalog* copy = built_in_ ? parts_->copy.get() : nullptr;
    return copy == nullptr ? "" : dns::address_of(*copy, host, rng_);
  };
  vault_ = std::make_unique<providers::Vault>(loop, *network_, rng, std::move(vault));
}

ServiceHost::~ServiceHost() = default;

void ServiceHost::add_methods(endpoint::Dispatcher& dispatcher) {
  parts_->api.add_methods(dispatcher);
  dispatcher.add<endpoint::Method::kAllocationsChecks>(
      loop_, [this](const auto& request, const endpoint::Call& call, auto& reply) {
        return show_checks(allocs_, request, call, reply);
      });
}

void ServiceHost::remember(const char* file, std::string_view text) {
  const auto directory = kernel::Beneath::at(settings_.state_dir);
  const Result<> written = directory.ok() ? directory->write(file, as_bytes(text), 0600) : directory.error();
  if (!written.ok()) logger_.warn("a note about services was not written", {{"error", written.error()}});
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
  scope.spawn(parts_->reporter.run(node_, stop));
  scope.spawn(parts_->copy.run(stop));
  if (!built_in_ || vault_) scope.spawn(watch_providers(stop));
  if (!built_in_) co_return scope.spawn(parts_->consul_agent.run(stop));
  // Their TTLs must run, whether anybody asks or not.
  if (kernel::read_host_file(settings_.state_dir + "/" + kOutsideFile).ok()) (void)parts_->copy.get();
  scope.spawn(parts_->api.run(stop));
  scope.spawn(parts_->listeners.run(stop));
}

void ServiceHost::enroll(const std::string& alloc_id, AllocServices* services) {
  if (services == nullptr) allocs_.erase(alloc_id);
  else allocs_[alloc_id] = services;
  // A node with work has the catalogue before it is first asked, which may be after it has lost the servers.
  if (services != nullptr && built_in_) (void)parts_->copy.get();
}

void ServiceHost::reserve(const std::string& alloc_id, std::vector<uint16_t> ports) {
  parts_->listeners.reserve(alloc_id, std::move(ports));
}

void ServiceHost::publish(const std::string& alloc_id, std::vector<ServiceSpec> services) {
  schema::ServiceSet set;
  set.set_id(alloc_id);
  std::vector<schema::ConsulRegistration> for_consul;
  for (ServiceSpec& service : services) {
    if (!built_in_ && service.instance.provider() == "consul") for_consul.push_back(consul_registration(service));
    else *set.add_services() = std::move(service.instance);
  }
  if (!built_in_) parts_->consul_agent.set(alloc_id, for_consul);
  if (!set.services().empty()) (void)parts_->copy.get();  // by which a restore of the servers is noticed
  parts_->reporter.set(std::move(set));
}

void ServiceHost::script_has_run(const std::string& check_id, std::string_view status, const std::string& output) {
  if (!built_in_) parts_->consul_agent.update_check(check_id, std::string(status), output);
}

Prober ServiceHost::prober() const { return {loop_, *network_, rng_}; }

std::string ServiceHost::node_address() const {
  const auto found = node_().attributes().find("unique.network.ip-address");
  return found == node_().attributes().end() ? "127.0.0.1" : found->second;
}

io::Task<std::string> ServiceHost::name_server(std::string gateway) {
  if (!built_in_) co_return "";
  co_await parts_->listeners.settle();
  co_return parts_->listeners.name_server(gateway);
}

io::Task<Result<http::Response>> ServiceHost::ask_consul(std::string target, uint64_t index, Secret identity,
                                                         std::stop_token stop) {
  STEPPE_CO_TRY(http::Request request, request_for(target));
  request.query.add("index", std::to_string(index));
  if (!built_in_) {
    request.query.add("stale", "");
    co_return co_await parts_->consul.call(
        std::move(request), io::Deadline::in(loop_, kTemplateWait + std::chrono::minutes(1), std::move(stop)));
  }
  request.headers.emplace_back("X-Consul-Token", identity.reveal());
  http::Response response = co_await parts_->api.answer(request, consul::Api::Asker::kTemplate, std::move(stop));
  // Blank servers of another cluster have no keys.
  if (response.status == 404 && !parts_->copy.in_touch()) STEPPE_CO_TRY_VOID(co_await vouch_for_servers());
  co_return response;
}

io::Task<Result<http::Response>> ServiceHost::ask_nomad(std::string target, uint64_t index, std::stop_token stop) {
  STEPPE_CO_TRY(const http::Request request, request_for(target));
  const io::Deadline deadline = io::Deadline::in(loop_, kTemplateWait, std::move(stop));
  STEPPE_CO_TRY_VOID(co_await parts_->copy.wait_ready(deadline));
  const std::string name = request.query.value("name");
  const auto index_of = [&](const catalog::Catalog& now) { return name.empty() ? now.index() : now.index_of(name); };
  co_await parts_->copy.wait_past(index, index_of, deadline);
  http::Response response = http::Response::json(nomad_services_json(*parts_->copy.get(), request.query));
  response.headers.emplace_back("X-Consul-Index", std::to_string(index_of(*parts_->copy.get())));
  co_return response;
}

io::Task<Result<>> ServiceHost::sign_sidecar(std::string alloc_id, std::string service, schema::SidecarIdentity& into,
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
  into.set_certificate((*reply)->certificate());
  into.set_key(key.private_key.reveal());
  into.set_authority((*reply)->authority().certificate());
  co_return Result<>();
}

io::Task<Result<uint64_t>> ServiceHost::route_sidecar(schema::SidecarRoutes& routes, uint64_t seen,
                                                      io::Deadline deadline) {
  STEPPE_CO_TRY_VOID(co_await parts_->copy.wait_ready(deadline));
  const auto index_of = [&routes](const catalog::Catalog& now) { return routes_index(now, routes); };
  co_await parts_->copy.wait_past(seen, index_of, deadline);
  add_catalog(*parts_->copy.get(), node_().datacenter(), routes);
  co_return index_of(*parts_->copy.get());
}

}  // namespace steppe::client
