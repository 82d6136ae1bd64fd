#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "agent/cluster/connections/hello.h"
#include "agent/cluster/connections/server_address.h"
#include "agent/config/agent_config.h"
#include "agent/server/core/core.h"
#include "agent/tls/mutual.h"
#include "agent/tls/server_identity.h"
#include "init/base/clock.h"
#include "init/base/secret.h"

namespace steppe::agent {

// How the API is served: over TLS when there is a certificate. PEM.
struct ApiTls {
  std::string certificate, key;
  std::string client_authority;  // whoever asks must show a certificate of it; empty: anybody may ask
  std::string min_version, cipher_suites;
};

// How an agent comes to others, as its configuration says it.
struct JoinSettings {
  int64_t bootstrap_expect = 0;
  bool as_needed = false, discard_alone = false;
  bool joined = false;  // by a join token: it never founds a cluster
  size_t server_target = 3;
  std::string zone;
  server::Suspects::Settings suspects;
  std::vector<connections::ServerAddress> servers;         // that a server joins
  std::vector<connections::ServerAddress> client_servers;  // that a client without a server of its own works for
  Duration min_heartbeat_ttl = std::chrono::seconds(10), heartbeat_grace = std::chrono::seconds(10),
           failover_heartbeat_ttl = std::chrono::seconds(300);
  double max_heartbeats_per_second = 50;
  server::Introduction introduction;                 // of nodes, by this server
  std::string introduction_token;                    // of this agent's node, to the servers; empty: it has none
  Duration retry_interval = std::chrono::seconds(30);
  Duration patience{};                               // until an agent that has met no server ends; zero: never
  Secret key;                                        // that servers share; decoded
  std::string certificate, private_key, authority;   // PEM; empty: made at the start, and proven by the key alone
  bool rpc_upgrade_mode = false;                     // agents without such a certificate are still accepted
  bool role_names = true;                            // false only with an explicit verify_server_hostname = false
  config::Autopilot autopilot;                       // for a cluster that has no stored autopilot configuration
  std::string rpc_bind, serf_bind;                   // IP addresses
  connections::ServerAddress advertise_serf;  // no host: none is configured
  size_t connections_per_address = 100;
  Duration handshake = std::chrono::seconds(5);
};

// kInvalid: which key is wrong, and what was expected. Reads the files that `tls` names.
Result<JoinSettings> join_settings(const config::AgentConfig& config);

// (blocks) Looks for a token where people put it for Nomad's clients, unless one was given.
Result<> find_introduction(JoinSettings& join, const std::string& state_dir);

Result<ApiTls> api_tls(const config::AgentConfig& config);
Result<tls::ServerIdentity> api_identity(const ApiTls& settings);

// Of the connections between agents: the configured ones, or a key and certificate made now.
Result<tls::Credentials> make_credentials(const JoinSettings& join);
connections::CertificateRules certificate_rules(const JoinSettings& join);

// Speaks TLS on what `below` accepts whenever `identity` is set: a reload may set it. `identity` outlives the listener.
std::unique_ptr<io::Listener> tls_when_set(std::unique_ptr<io::Listener> below,
                                           const std::optional<tls::ServerIdentity>& identity);

}  // namespace steppe::agent
