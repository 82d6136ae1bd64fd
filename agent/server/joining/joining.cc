#include "agent/server/joining/joining.h"

#include <format>

#include "agent/cluster/gossip/keyring.h"
#include "init/base/bytes.h"
#include "init/base/text.h"
#include "init/io/path_file.h"

namespace steppe::agent {
namespace {

constexpr Bytes kLargestPem = Bytes::mib(1);
constexpr Duration kLongestPatience = std::chrono::years(100);  // more does not fit

Result<> add_addresses(const config::TextList& from, uint16_t port, std::string_view key,
                       std::vector<connections::ServerAddress>& into) {
  for (const std::string& text : from) {
    STEPPE_TRY(connections::ServerAddress address, connections::ServerAddress::configured(text, port).wrap(key));
    into.push_back(std::move(address));
  }
  return {};
}

Result<Secret> key_of(const Secret& encrypt) {
  if (encrypt.empty()) return Secret();
  return gossip::parse_key(encrypt.reveal()).wrap("server.encrypt");
}

Result<server::Introduction> introduction_of(const config::ClientIntroduction& config) {
  using Enforcement = server::Introduction::Enforcement;
  constexpr std::string_view kBlock = "server.client_introduction";
  server::Introduction out{.time_to_live = config.default_identity_ttl, .longest = config.max_identity_ttl};
  if (config.enforcement == "strict") out.enforcement = Enforcement::kStrict;
  else if (config.enforcement.empty() || config.enforcement == "warn") out.enforcement = Enforcement::kWarn;
  else if (config.enforcement != "none")
    return Error(Code::kInvalid, std::format("{}.enforcement: expected \"none\", \"warn\" or \"strict\", found \"{}\"",
                                             kBlock, config.enforcement));
  if (out.time_to_live <= Duration::zero() || out.longest < out.time_to_live)
    return Error(Code::kInvalid,
                 std::format("{}: default_identity_ttl must be above 0 and at most max_identity_ttl", kBlock));
  return out;
}

Result<std::string> read_pem(std::string_view key, const std::string& path) {
  if (path.empty())
    return Error(
        Code::kInvalid,
        std::format("tls.{} is missing: rpc = true needs ca_file, cert_file and key_file, http = true the last "
                    "two, and ca_file with verify_https_client",
                    key));
  return io::read_path(path, kLargestPem).wrap(std::format("tls.{}", key));
}

// Hands out one connection that was accepted already.
class Accepted final : public io::Listener {
 public:
  Accepted(std::unique_ptr<io::Stream> stream, io::Address local)
      : stream_(std::move(stream)), local_(std::move(local)) {}
  io::Task<Result<std::unique_ptr<io::Stream>>> accept(io::Deadline) override { co_return std::move(stream_); }
  io::Address local() const override { return local_; }

 private:
  std::unique_ptr<io::Stream> stream_;
  io::Address local_;
};

class OptionalTls final : public io::Listener {
 public:
  OptionalTls(std::unique_ptr<io::Listener> below, const std::optional<tls::ServerIdentity>& identity)
      : below_(std::move(below)), identity_(identity) {}
  io::Task<Result<std::unique_ptr<io::Stream>>> accept(io::Deadline deadline) override {
    STEPPE_CO_TRY(std::unique_ptr<io::Stream> plain, co_await below_->accept(deadline));
    if (!identity_) co_return plain;
    const std::unique_ptr<io::Listener> secure =
        identity_->listen(std::make_unique<Accepted>(std::move(plain), local()));
    co_return co_await secure->accept(deadline);
  }
  io::Address local() const override { return below_->local(); }

 private:
  std::unique_ptr<io::Listener> below_;
  const std::optional<tls::ServerIdentity>& identity_;
};

}  // namespace

Result<JoinSettings> join_settings(const config::AgentConfig& config) {
  JoinSettings out;
  out.bootstrap_expect = config.server.bootstrap_expect;
  out.as_needed = config.server.as_needed;
  out.discard_alone = config.server.discard_alone;
  out.server_target = static_cast<size_t>(std::max(config.server.server_target, config.server.bootstrap_expect));
  out.zone = config.server.redundancy_zone;
  out.suspects = {.after = config.server.suspect_after, .site_grace = config.server.site_heartbeat_grace};
  out.min_heartbeat_ttl = config.server.min_heartbeat_ttl;
  out.heartbeat_grace = config.server.heartbeat_grace;
  out.failover_heartbeat_ttl = config.server.failover_heartbeat_ttl;
  out.max_heartbeats_per_second = config.server.max_heartbeats_per_second;
  out.retry_interval = config.server.join.retry_interval;
  const config::ServerJoin& join = config.server.enabled ? config.server.join : config.client.join;
  if (join.retry_max > 0 && join.retry_interval > Duration::zero())
    out.patience = join.retry_interval * std::min<int64_t>(join.retry_max, kLongestPatience / join.retry_interval);
  const auto serf = static_cast<uint16_t>(config.ports.serf);
  const auto rpc = static_cast<uint16_t>(config.ports.rpc);
  STEPPE_TRY_VOID(add_addresses(config.server.join.start_join, serf, "server.start_join", out.servers));
  STEPPE_TRY_VOID(add_addresses(config.server.join.retry_join, serf, "server.retry_join", out.servers));
  STEPPE_TRY_VOID(add_addresses(config.client.servers, rpc, "client.servers", out.client_servers));
  STEPPE_TRY_VOID(
      add_addresses(config.client.join.start_join, rpc, "client.server_join.start_join", out.client_servers));
  STEPPE_TRY_VOID(
      add_addresses(config.client.join.retry_join, rpc, "client.server_join.retry_join", out.client_servers));
  STEPPE_TRY(out.key, key_of(config.server.encrypt));
  STEPPE_TRY(out.introduction, introduction_of(config.server.introduction));
  if (config.tls.rpc) {
    STEPPE_TRY(out.authority, read_pem("ca_file", config.tls.ca_file));
    STEPPE_TRY(out.certificate, read_pem("cert_file", config.tls.cert_file));
    STEPPE_TRY(out.private_key, read_pem("key_file", config.tls.key_file));
  }
  out.rpc_upgrade_mode = config.tls.rpc_upgrade_mode;
  out.role_names = config.tls.verify_server_hostname.value_or(true);
  out.autopilot = config.autopilot;
  out.connections_per_address = static_cast<size_t>(config.limits.rpc_max_conns_per_client);
  out.handshake = config.limits.rpc_handshake_timeout;
  return out;
}

Result<> find_introduction(JoinSettings& join, const std::string& state_dir) {
  if (!join.introduction_token.empty()) return {};
  Result<std::string> text = io::read_path(state_dir + "/intro_token.jwt", Bytes::kib(16));
  if (!text.ok() && text.error().code() == Code::kNotFound) return {};
  if (!text.ok()) return std::move(text).error().wrap("the token that introduces this node");
  join.introduction_token = trim(*text);
  return {};
}

Result<tls::ServerIdentity> api_identity(const ApiTls& settings) {
  STEPPE_TRY(tls::ServerIdentity identity,
             tls::ServerIdentity::from_pem(settings.certificate, settings.key, settings.client_authority).wrap("tls"));
  STEPPE_TRY_VOID(identity.restrict_to(settings.min_version, settings.cipher_suites).wrap("tls"));
  return identity;
}

Result<ApiTls> api_tls(const config::AgentConfig& config) {
  ApiTls out{.min_version = config.tls.tls_min_version, .cipher_suites = config.tls.tls_cipher_suites};
  if (!config.tls.http) return out;
  STEPPE_TRY(out.certificate, read_pem("cert_file", config.tls.cert_file));
  STEPPE_TRY(out.key, read_pem("key_file", config.tls.key_file));
  if (config.tls.verify_https_client) {
    STEPPE_TRY(out.client_authority, read_pem("ca_file", config.tls.ca_file));
  }
  return out;
}

Result<tls::Credentials> make_credentials(const JoinSettings& join) {
  // Nobody reads this name, and an agent's own may have letters that a certificate may not.
  if (join.authority.empty()) return tls::Credentials::generate("steppe-agent");
  STEPPE_TRY(tls::Credentials credentials,
             tls::Credentials::from_pem(join.certificate, join.private_key, join.authority).wrap("tls"));
  return join.rpc_upgrade_mode ? credentials.taking_strangers() : credentials;
}

connections::CertificateRules certificate_rules(const JoinSettings& join) {
  return {.authority = !join.authority.empty(), .role_names = join.role_names, .upgrade_mode = join.rpc_upgrade_mode};
}

std::unique_ptr<io::Listener> tls_when_set(std::unique_ptr<io::Listener> below,
                                           const std::optional<tls::ServerIdentity>& identity) {
  return std::make_unique<OptionalTls>(std::move(below), identity);
}

}  // namespace steppe::agent
