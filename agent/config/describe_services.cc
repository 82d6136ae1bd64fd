// The blocks consul, vault and service_catalog.
#include "agent/config/fields.h"
#include "agent/config/load.h"

namespace steppe::config {
namespace {

void describe_consul(Fields& f, Consul& consul) {
  f.text("address", consul.address);
  f.secret("token", consul.token);
  f.secret("auth", consul.auth);
  f.flag("ssl", consul.ssl);
  f.flag("verify_ssl", consul.verify_ssl);
  f.text("ca_file", consul.ca_file);
  f.text("cert_file", consul.cert_file);
  f.text("key_file", consul.key_file);
  f.optional_flag("auto_advertise", consul.auto_advertise);
  f.optional_flag("server_auto_join", consul.server_auto_join);
  f.optional_flag("client_auto_join", consul.client_auto_join);
  f.text("server_service_name", consul.server_service_name);
  f.text("client_service_name", consul.client_service_name);
  f.texts("tags", consul.tags);
  ignore_all(f, {"allow_unauthenticated", "grpc_address", "grpc_ca_file", "share_ssl", "namespace", "timeout",
                 "checks_use_advertise", "server_http_check_name", "server_rpc_check_name", "server_serf_check_name",
                 "server_failures_before_critical", "server_failures_before_warning", "client_http_check_name",
                 "client_failures_before_critical", "client_failures_before_warning", "service_auth_method",
                 "task_auth_method", "service_identity", "task_identity"});
}

void describe_vault(Fields& f, Vault& vault) {
  f.flag("enabled", vault.enabled);
  f.text("address", vault.address);
  f.text("namespace", vault.space);
  f.text("create_from_role", vault.role);
  f.text("jwt_auth_backend_path", vault.jwt_auth_backend_path);
  f.text("ca_file", vault.ca_file);
  f.text("ca_path", vault.ca_path);
  f.text("cert_file", vault.cert_file);
  f.text("key_file", vault.key_file);
  f.text("tls_server_name", vault.tls_server_name);
  f.flag("tls_skip_verify", vault.tls_skip_verify);
  f.block("default_identity", [&](Fields& in) {
    in.texts("aud", vault.audience);
    in.duration("ttl", vault.ttl);
    in.map("extra_claims", vault.extra_claims);
    ignore_all(in, {"name", "env", "file", "filepath"});
  });
  ignore_all(f, {"token", "allow_unauthenticated", "task_token_ttl"});
}

// A block with another name is a further cluster, which only Nomad Enterprise has. It changes nothing.
template <class Cluster>
void describe_default_cluster(Fields& f, Cluster& cluster, void (*describe_keys)(Fields&, Cluster&)) {
  std::string name = "default";
  f.text("name", name);
  Cluster other;
  describe_keys(f, name == "default" ? cluster : other);
}

}  // namespace

bool names_consul(const AgentConfig& config) {
  const std::string& mode = config.service_catalog.mode;
  return mode == "consul" || (mode == "auto" && !config.consul.address.empty());
}

void describe_services(Fields& f, AgentConfig& config) {
  f.block("consul", [&](Fields& in) { describe_default_cluster(in, config.consul, describe_consul); });
  f.block("vault", [&](Fields& in) { describe_default_cluster(in, config.vault, describe_vault); });
  f.block("service_catalog", [&](Fields& in) {
    ServiceCatalog& catalog = config.service_catalog;
    in.text("mode", catalog.mode);
    in.text("bind_address", catalog.bind_address);
    in.integer("dns_port", catalog.dns_port, 0, UINT16_MAX);
    in.integer("http_port", catalog.http_port, 0, UINT16_MAX);
    in.flag("task_dns", catalog.task_dns);
  });
}

}  // namespace steppe::config
