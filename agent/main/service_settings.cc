#include "agent/main/service_settings.h"

#include <format>

#include "agent/config/load.h"
#include "agent/services/providers/consul_agent.h"
#include "init/base/bytes.h"
#include "init/io/epoll_loop.h"
#include "init/io/host_address.h"
#include "init/io/path_file.h"

namespace steppe::agent {
namespace {

// An agent still starts when one of these files is missing, as it does when Consul or Vault itself is.
template <class Block>
tls::ClientTls tls_of_block(const Block& block, std::string_view name, std::vector<std::string>& ignored) {
  tls::ClientTls out;
  for (auto [path, into] :
       {std::pair{&block.ca_file, &out.authority}, {&block.cert_file, &out.certificate}, {&block.key_file, &out.key}}) {
    if (path->empty()) continue;
    Result<std::string> text = io::read_path(*path, Bytes::mib(1));
    if (text.ok()) *into = *std::move(text);
    else ignored.push_back(std::format("{} ({})", name, text.error().message()));
  }
  return out;
}

providers::PeerSettings consul_peer(const config::Consul& consul, std::vector<std::string>& ignored) {
  const std::string address = consul.address.empty() ? "127.0.0.1:8500" : consul.address;
  providers::PeerSettings out{address.contains("://") ? address : (consul.ssl ? "https://" : "http://") + address,
                              tls_of_block(consul, "consul", ignored)};
  if (!consul.verify_ssl) out.tls.verify = tls::Verify::kNo;
  if (!consul.token.empty()) out.headers.emplace_back("X-Consul-Token", consul.token.reveal());
  if (!consul.auth.empty())
    out.headers.emplace_back("Authorization", "Basic " + base64(as_bytes(consul.auth.reveal())));
  return out;
}

// The PEM certificates in the files of a directory and of those below it.
Result<std::string> certificates_below(const std::string& path, int depth = 0) {
  constexpr int kDeepest = 4;  // links may lead in a circle
  if (io::kind_of_path(path) == io::PathKind::kFile) {
    STEPPE_TRY(const std::string text, io::read_path(path, Bytes::mib(1)));
    return text.contains("-----BEGIN CERTIFICATE-----") ? text + "\n" : "";
  }

  std::string all;
  if (depth > kDeepest || (depth > 0 && io::kind_of_path(path) != io::PathKind::kDirectory)) return all;
  STEPPE_TRY(const std::vector<std::string> names, io::list_path(path));
  for (const std::string& name : names) {
    STEPPE_TRY(const std::string found, certificates_below(std::format("{}/{}", path, name), depth + 1));
    all += found;
  }
  return all;
}

providers::VaultSettings vault_settings(const config::Vault& vault, std::vector<std::string>& ignored) {
  providers::VaultSettings out{
      {vault.address, tls_of_block(vault, "vault", ignored)}, vault.jwt_auth_backend_path, vault.role, vault.space};
  out.peer.tls.server_name = vault.tls_server_name;
  if (vault.tls_skip_verify) out.peer.tls.verify = tls::Verify::kNo;
  if (vault.ca_path.empty() || !vault.ca_file.empty()) return out;

  const Result<std::string> found = certificates_below(vault.ca_path);
  if (found.ok() && !found->empty()) out.peer.tls.authority = *found;
  else
    ignored.push_back(
        std::format("vault.ca_path ({})", found.ok() ? "it holds no PEM certificate" : found.error().message()));
  return out;
}

Result<connections::ServerAddress> servers_in_consul(const config::Consul& consul, const std::string& url,
                                                     const std::string& tag) {
  std::string text = "provider=consul";
  for (const auto& [key, value] : {std::pair{"address", url},
                                   {"service", consul.server_service_name},
                                   {"tag", tag},
                                   {"token", consul.token.reveal()},
                                   {"auth", consul.auth.reveal()},
                                   {"ca_file", consul.ca_file},
                                   {"cert_file", consul.cert_file},
                                   {"key_file", consul.key_file},
                                   {"verify_ssl", consul.verify_ssl ? "" : "false"}}) {
    if (value.empty()) continue;
    text += std::format(" {}=\"", key);
    for (const char c : value) text += c == '"' || c == '\\' ? std::string{'\\', c} : std::string{c};
    text += '"';
  }
  return connections::ServerAddress::configured(text, 0).wrap("consul");
}

// The check goes to the API's port: the others log a connection that says nothing.
schema::ConsulRegistration own_registration(const Settings& settings, const std::string& name, const std::string& tag,
                                            const io::HostAddress& at, const io::HostAddress& checked) {
  schema::ConsulRegistration out;
  out.set_id(std::format("_steppe-agent-{}-{}-{}", settings.name, name, tag));
  out.set_name(name);
  out.add_tags(tag);
  for (const std::string& more : settings.consul.tags) out.add_tags(more);
  out.set_address(at.host);
  out.set_port(at.port);
  schema::ConsulCheckDefinition& check = *out.add_checks();
  check.set_name(std::format("Steppe agent {} check", tag));
  check.set_tcp(checked.text());
  check.set_interval("10s");
  check.set_deregister_after("10m");
  return out;
}

}  // namespace

Result<> read_service_settings(const config::AgentConfig& config,
                               const std::map<std::string, std::string, std::less<>>& environment, Settings& settings) {
  using Catalog = client::ServiceSettings::Catalog;
  const config::ServiceCatalog& catalog = config.service_catalog;
  config::Consul& consul = settings.consul = config.consul;
  const bool named = config::names_consul(config);
  // These only say where to look: a shell may have them for the built-in catalogue.
  const auto address = environment.find("CONSUL_HTTP_ADDR"), token = environment.find("CONSUL_HTTP_TOKEN");
  if (consul.address.empty() && address != environment.end()) consul.address = address->second;
  if (consul.token.empty() && token != environment.end()) consul.token = Secret(token->second);
  client::ServiceSettings& out = settings.services;
  out = {.catalog = named                    ? Catalog::kConsul
                    : catalog.mode == "auto" ? Catalog::kFound
                                             : Catalog::kBuiltIn,
         .consul = consul_peer(consul, settings.ignored),
         .bind_address = catalog.bind_address,
         .dns_port = static_cast<uint16_t>(catalog.dns_port),
         .http_port = static_cast<uint16_t>(catalog.http_port),
         .resolves_for_tasks = catalog.task_dns,
         .region = config.region,
         .acls = config.acl.enabled,
         .certificates = config.tls.http && config.tls.verify_https_client,
         .host_names = settings.host_names};
  if (config.vault.enabled) out.vault = vault_settings(config.vault, settings.ignored);
  settings.vault_identity = {config.vault.audience, config.vault.ttl, config.vault.extra_claims};
  const bool server_joins = config.server.enabled && consul.server_auto_join.value_or(named);
  const bool client_joins = config.client.enabled && !config.server.enabled && consul.client_auto_join.value_or(named);
  consul.auto_advertise = consul.auto_advertise.value_or(named || server_joins || client_joins);
  if (server_joins && !settings.dev) {
    STEPPE_TRY(settings.join.servers.emplace_back(), servers_in_consul(consul, out.consul.url, "serf"));
  }
  if (client_joins) {
    STEPPE_TRY(settings.join.client_servers.emplace_back(), servers_in_consul(consul, out.consul.url, "rpc"));
  }
  return {};
}

io::Task<void> advertise_to_consul(io::Loop& loop, io::Network& network, log::Logger logger, const Settings& settings,
                                   std::stop_token stop) {
  const config::Consul& consul = settings.consul;
  if (!consul.auto_advertise.value_or(false)) co_return;
  const io::HostAddress http{settings.advertise_address, settings.advertise_http_port};
  const io::HostAddress rpc = io::HostAddress::parse(settings.advertise_rpc, settings.rpc_port)
                                  .value_or(io::HostAddress{http.host, settings.rpc_port});
  const connections::ServerAddress& named = settings.join.advertise_serf;
  const io::HostAddress serf =
      named.host.empty() ? io::HostAddress{rpc.host, settings.serf_port} : io::HostAddress{named.host, named.port};
  const io::HostAddress checked =
      settings.is_api_confined ? io::HostAddress{settings.bind_address, settings.http_port} : http;
  std::vector<schema::ConsulRegistration> own;
  if (settings.client) own.push_back(own_registration(settings, consul.client_service_name, "http", http, checked));
  if (settings.server) {
    own.push_back(own_registration(settings, consul.server_service_name, "http", http, checked));
    own.push_back(own_registration(settings, consul.server_service_name, "rpc", rpc, checked));
    own.push_back(own_registration(settings, consul.server_service_name, "serf", serf, checked));
  }
  providers::HttpPeer peer(loop, network, io::system_rng(), settings.services.consul);
  providers::ConsulAgent agent(loop, peer, std::move(logger), "");
  agent.set("agent", own);
  co_await agent.run(std::move(stop));
}

}  // namespace steppe::agent
