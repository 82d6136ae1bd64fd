#include "agent/main/certificates.h"

#include <systemd/sd-daemon.h>

#include <algorithm>
#include <cstdio>
#include <format>

#include "agent/client/node_home.h"
#include "agent/cluster/enrollment/renewer.h"
#include "agent/cluster/enrollment/server_api.h"
#include "agent/cluster/gossip/keyring.h"
#include "agent/machine/rescue/start_orders.h"
#include "agent/main/granted_settings.h"
#include "agent/schema/acl.pb.h"
#include "agent/schema/connect.pb.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/enrollment/stored_authority.h"
#include "agent/server/files/server_files.h"
#include "agent/server/keyring/members.h"
#include "agent/tls/certificate.h"
#include "init/base/text.h"
#include "init/io/backoff.h"
#include "init/io/posix_net.h"

namespace steppe::agent {
namespace {

constexpr Duration kJoinPatience = std::chrono::seconds(45);  // then whoever supervises the agent starts it again
constexpr Duration kExpiryPollInterval = std::chrono::seconds(2), kMaxExpiryPollInterval = std::chrono::seconds(30);
constexpr Duration kExpiryWarnings = std::chrono::hours(12);
constexpr Duration kOwnCall = std::chrono::seconds(10);

// ---- Before the agent starts ----

enrollment::Applicant applicant_of(const Settings& settings) {
  std::vector<std::string> names = settings.host_names;
  names.push_back(settings.bind_address);
  names.insert(names.end(), settings.more_bind_addresses.begin(), settings.more_bind_addresses.end());

  enrollment::Applicant who = enrollment::this_host(settings.name, names);
  if (!std::ranges::contains(names, std::string("0.0.0.0")) && !std::ranges::contains(names, std::string("::"))) {
    // The host's other addresses may be those of another agent.
    names.insert(names.end(), {"127.0.0.1", "::1"});
    std::erase_if(who.required, [&](const std::string& name) {
      return tls::is_ip_address(name) && !std::ranges::contains(names, name);
    });
    who.optional.clear();
  }

  who.node_pool = settings.node.node_pool;
  who.hardware = client::hardware_digest("");
  who.unattended = !settings.cluster.join_token.empty();
  return who;
}

// A machine shows this on its console.
void show_join_failure(const Error& error) {
  const std::string status = "STATUS=cannot join: " + error.message().substr(0, error.message().find('\n'));
  sd_notify(0, status.c_str());
}

io::Task<void> keep_joining(io::Loop& loop, const Settings& settings, machine::JoinToken token,
                            Result<schema::Enrollment>& joined) {
  const std::unique_ptr<io::Network> network = io::make_posix_network(loop);
  enrollment::ServerApi api(loop, *network, io::system_rng());
  io::Backoff backoff(loop, io::system_rng(), {std::chrono::seconds(1), std::chrono::seconds(8)});
  const MonoTime limit = loop.now() + kJoinPatience;

  // All tries use one secret, so that a lost answer leaves no second member behind.
  const Result<schema::Enrollment> kept = enrollment::read_enrollment(settings.data_dir);
  const std::string secret = kept.ok() ? kept->member_secret() : enrollment::new_member_secret(io::system_rng());

  while (true) {
    enrollment::Applicant who = applicant_of(settings);
    who.member_secret = secret;
    joined = co_await api.join(rescue::with_named_server(rescue::kConsoleDirectory, token), std::move(who));
    if (!joined.ok()) show_join_failure(joined.error());
    if (joined.ok() || joined.error().code() == Code::kDenied || loop.now() >= limit) co_return;
    (void)co_await backoff.wait({});
  }
}

Result<schema::Enrollment> join_by_token(const Settings& settings, const machine::JoinToken& token) {
  if (settings.server && token.role != machine::kServerRole)
    return {Code::kDenied, "a client's token cannot make a server"};

  STEPPE_TRY(const auto loop, io::EpollLoop::create(1));
  Result<schema::Enrollment> joined;
  io::start_root(*loop, keep_joining(*loop, settings, token, joined), [&] { loop->stop(); });
  loop->run();

  if (joined.ok()) STEPPE_TRY_VOID(enrollment::write_enrollment(settings.data_dir, *joined));
  return joined;
}

Result<schema::Enrollment> find_enrollment(const Settings& settings) {
  if (settings.cluster.create)
    STEPPE_TRY_VOID(rescue::restore_if_ordered(make_server_files, settings.data_dir, applicant_of(settings),
                                               settings.cluster.bootstrap_token));
  STEPPE_TRY_VOID(rescue::remember_named_server(rescue::kConsoleDirectory, settings.data_dir));

  Result<schema::Enrollment> kept = enrollment::read_enrollment(settings.data_dir);
  if (!settings.cluster.join_token.empty()) {
    STEPPE_TRY(const auto token, machine::JoinToken::parse(settings.cluster.join_token.reveal()));
    if (kept.ok() && kept->token_id() == token.id) return kept;

    Result<schema::Enrollment> joined = join_by_token(settings, token);
    if (joined.ok() || !kept.ok()) return joined;
    std::fprintf(stderr, "==> The new join token is not used: %s\n", joined.error().message().c_str());
  }
  if (kept.ok() || kept.error().code() != Code::kNotFound) return kept;
  if (!settings.cluster.create)
    return {Code::kInvalid, "this agent has no certificate yet: run `steppe cluster join`, or set cluster.join_token"};

  STEPPE_TRY(schema::Enrollment created,
             enrollment::create_cluster(applicant_of(settings), {settings.region, settings.cluster.bootstrap_token},
                                        io::system_rng(), io::system_clock().wall()));
  STEPPE_TRY_VOID(enrollment::write_enrollment(settings.data_dir, created));
  return created;
}

void set_certificates(const schema::Enrollment& own, Settings& settings) {
  settings.join.authority = enrollment::trusted_roots(own.grant().authority(), io::system_clock().wall());
  settings.join.certificate = settings.tls.certificate = own.grant().certificate();
  settings.join.private_key = settings.tls.key = own.private_key();
}

Result<> add_known_servers(const schema::Enrollment& own, std::vector<connections::ServerAddress>& into) {
  const schema::ClusterServers known = enrollment::known_servers(own);
  for (const std::string& text : known.rpc()) {
    STEPPE_TRY(auto address, connections::ServerAddress::parse(text, 4647));
    if (!std::ranges::contains(into, address)) into.push_back(std::move(address));
  }
  return {};
}

Result<> set_up_server(const schema::Enrollment& own, Settings& settings) {
  if (own.grant().role() != machine::kServerRole)
    return {Code::kDenied,
            "this agent joined as a client: turn `server` off and run `steppe cluster member promote`, or set "
            "cluster.join_token to a server's token"};
  if (own.origin() == enrollment::kAdopted && !own.grant().role_assigned()) return {};

  if (settings.join.key.empty() && !own.grant().gossip_key().empty()) {
    STEPPE_TRY(settings.join.key, gossip::parse_key(own.grant().gossip_key()));
    settings.encrypted = true;
  }

  // Nobody else gets the first token. The member's secret is no UUID, so with it no bootstrap succeeds.
  if (settings.acl.enabled)
    settings.acl.first_token = Secret(own.bootstrap_token().empty() ? own.member_secret() : own.bootstrap_token());

  settings.join.joined =
      own.origin() == enrollment::kJoined || own.grant().role_assigned() || own.grant().servers().rpc_size() > 1;
  return settings.join.joined ? add_known_servers(own, settings.join.servers) : Result<>();
}

Result<> set_up_client(const schema::Enrollment& own, Settings& settings) {
  if (own.grant().role_assigned()) STEPPE_TRY_VOID(drop_server_data(settings));

  settings.join.introduction_token = std::string(server::kByMember) + own.member_secret();
  return add_known_servers(own, settings.join.client_servers);
}

// ---- While it runs ----

endpoint::CallContext own_call(const CertificateParts& parts, Secret token, std::stop_token stop) {
  using Role = endpoint::CertificateRole;
  return {.home = &parts.loop,
          .token = std::move(token),
          .peer = {.role = parts.server != nullptr ? Role::kServer : Role::kClient},
          .deadline = io::Deadline::in(parts.loop, kOwnCall, std::move(stop))};
}

// Each step may be repeated. The authority comes last, as `cluster init` waits for it.
io::Task<Result<>> finish_founding(const CertificateParts& parts, schema::Enrollment own, std::stop_token stop) {
  schema::ACLTokenRequest bootstrap;
  bootstrap.set_bootstrap_secret(own.bootstrap_token());
  // It fails if it was done before. The next call shows whether the token exists.
  (void)co_await parts.cluster.call<endpoint::Method::kACLBootstrap>(bootstrap, own_call(parts, {}, stop));

  schema::ConnectBindRequest names;
  names.set_enabled(true);
  const endpoint::CallContext as_administrator = own_call(parts, Secret(own.bootstrap_token()), stop);
  STEPPE_CO_TRY_VOID(co_await parts.cluster.call<endpoint::Method::kConnectBind>(names, as_administrator));

  server::Core& core = parts.server->core();
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await core.member_changes.take());
  server::StoredMember member = server::find_member(core.store.snapshot(), server::member_id(own.member_secret()));
  member.row.set_name(parts.settings.name);
  member.row.set_role(own.grant().role());
  member.row.set_node_pool(parts.settings.node.node_pool.empty() ? "default" : parts.settings.node.node_pool);
  member.row.set_follows_grants(true);
  *member.row.mutable_names() = own.grant().names();
  member.row.set_issued(own.grant().issued());
  member.row.set_expires(own.grant().expires());
  member.row.set_generation(own.grant().authority().generation());
  STEPPE_CO_TRY_VOID(co_await server::store_member(core, std::move(member)));
  co_return Result<>();
}

io::Task<endpoint::Outcome<>> lead_enrollment(const CertificateParts& parts, enrollment::Renewer& renewer,
                                              std::stop_token stop) {
  if (!renewer.enrollment().bootstrap_token().empty()) {
    STEPPE_CO_TRY_VOID(co_await finish_founding(parts, renewer.enrollment(), stop));
    renewer.forget_bootstrap_token();
  }

  const schema::EnrollGrant& grant = renewer.enrollment().grant();
  STEPPE_CO_TRY_VOID(
      co_await server::assert_authority(parts.server->core(), {grant.authority(), Secret(grant.authority_key())}));
  co_return endpoint::Outcome<>();
}

void tell_of_apis(const schema::Enrollment& own, ClusterRole& role) {
  const schema::ClusterServers known = enrollment::known_servers(own);
  role.hear_of_apis({known.http().begin(), known.http().end()});
}

io::Task<void> keep_issued(const CertificateParts& parts, std::stop_token stop) {
  auto read = [&parts] { return enrollment::read_enrollment(parts.settings.data_dir); };
  Result<schema::Enrollment> own = co_await io::run_blocking(parts.loop, read);
  if (!own.ok()) {
    parts.logger.error("the certificate will not be renewed", {{"error", own.error()}});
    co_return;
  }
  tell_of_apis(*own, parts.role);

  const auto use = [&parts](const schema::Enrollment& renewed) {
    Settings fresh = parts.settings;
    set_certificates(renewed, fresh);
    return parts.use(fresh);
  };
  const auto saved = [&parts](const schema::Enrollment& renewed) {
    tell_of_apis(renewed, parts.role);
    if (runs_as_granted(parts.settings, renewed.grant())) return;
    parts.start_again(Error(Code::kUnavailable, "the servers have changed this member's role, name or pool"));
  };
  enrollment::Renewer renewer({parts.loop, parts.network, io::system_rng(), parts.logger, parts.cluster,
                               parts.settings.data_dir, [&parts] { return applicant_of(parts.settings); }, use, saved,
                               parts.turned_away, parts.server == nullptr ? parts.role.edge_pings() : Duration::zero()},
                              *std::move(own));
  io::Scope beside(parts.loop);
  beside.spawn(renewer.run(stop));
  beside.spawn(parts.role.follow_moved_servers(renewer, stop));

  if (parts.server != nullptr) {
    const auto lead = [&](server::DutyPass& pass) { return lead_enrollment(parts, renewer, pass.stop); };
    beside.spawn(parts.server->core().duties.run(server::Duty::kAuthority, lead, stop));
  }
  co_await beside.join();
}

io::Task<bool> report_expiry(const CertificateParts& parts, enrollment::CertificateLife life, std::stop_token stop) {
  schema::CertificateReport report;
  report.mutable_expiry()->set_expires(life.expires.unix_ns);
  report.mutable_expiry()->set_warn_from(life.warn_from.unix_ns);
  report.mutable_expiry()->set_issued(parts.settings.cluster.enabled);

  endpoint::Method method = endpoint::Method::kServerReportCertificate;
  if (parts.client != nullptr) {
    const ClientRole::Standing node = parts.client->standing();
    if (!node.registered) co_return false;
    method = endpoint::Method::kNodeReportCertificate;
    report.set_node_id(node.node_id);
    report.set_secret_id(node.node_secret.reveal());
  } else {
    report.set_server_id(parts.server->identity().id);
  }

  const auto reply = co_await parts.cluster.call(method, report, own_call(parts, {}, stop));
  co_return reply.ok();
}

// An agent without a certificate says so once: it may have had one before.
io::Task<void> keep_reporting(const CertificateParts& parts, std::stop_token stop) {
  io::Backoff backoff(parts.loop, io::system_rng(), {kExpiryPollInterval, std::chrono::minutes(10)});
  std::optional<int64_t> reported;

  while ((co_await backoff.wait(stop)).ok()) {
    const enrollment::CertificateLife life = parts.life;
    if (reported != life.expires.unix_ns && !co_await report_expiry(parts, life, stop)) continue;
    reported = life.expires.unix_ns;
    backoff.reset();
    if (reported == parts.life.expires.unix_ns) (void)co_await parts.life_changed.wait({.stop = stop});
  }
}

// False: stopped. The clock may be set meanwhile, so it never waits until the warning is due.
io::Task<bool> await_next_look(const CertificateParts& parts, std::stop_token stop) {
  io::Deadline next{.stop = stop};
  if (parts.life.expires.unix_ns != 0) {
    const Duration until_warning(parts.life.warn_from.unix_ns - parts.loop.wall().unix_ns);
    next.at = parts.loop.now() + std::clamp(until_warning, kExpiryPollInterval, kMaxExpiryPollInterval);
  }

  (void)co_await parts.life_changed.wait(std::move(next));
  co_return !stop.stop_requested();
}

}  // namespace

Result<bool> enroll_agent(Settings& settings) {
  if (!settings.cluster.enabled) return true;

  STEPPE_TRY(const schema::Enrollment own, find_enrollment(settings).wrap("cluster"));
  if (own.grant().region() != settings.region)
    return {Code::kInvalid, std::format("the cluster is in region {0}: set region = \"{0}\"", own.grant().region())};
  if (!runs_as_granted(settings, own.grant())) return false;

  set_certificates(own, settings);
  settings.member_id = server::member_id(own.member_secret());
  settings.node.tls_enabled = true;
  settings.host_names.push_back(enrollment::role_name(own.grant().role(), settings.region));
  STEPPE_TRY_VOID(settings.server ? set_up_server(own, settings) : set_up_client(own, settings));
  return true;
}

enrollment::CertificateLife certificate_life(const Settings& settings) {
  const std::string& chain = settings.join.certificate.empty() ? settings.tls.certificate : settings.join.certificate;
  if (chain.empty()) return {};
  return settings.cluster.enabled ? enrollment::issued_life(chain)
                                  : enrollment::supplied_life(chain, settings.join.authority);
}

io::Task<void> watch_certificates(CertificateParts parts, std::stop_token stop) {
  io::Scope beside(parts.loop);
  beside.spawn(keep_reporting(parts, stop));
  if (parts.settings.cluster.enabled) beside.spawn(keep_issued(parts, stop));
  const std::string_view advice = parts.settings.cluster.enabled ? "the servers have not renewed it"
                                                                 : "replace the files of the tls block and send SIGHUP";
  MonoTime next_warning = parts.loop.now();

  do {
    if (parts.life.expires.unix_ns == 0) continue;
    const int64_t now = parts.loop.wall().unix_ns;
    const int64_t left = parts.life.expires.unix_ns - now;
    const bool expiring = now >= parts.life.warn_from.unix_ns;
    parts.metrics.set(telemetry::Metric::kCertificateLeft, static_cast<double>(left) / 1e9);
    parts.metrics.set(telemetry::Metric::kCertificateExpiring, expiring ? 1 : 0);
    if (!expiring || parts.loop.now() < next_warning) continue;

    next_warning = parts.loop.now() + kExpiryWarnings;
    parts.logger.warn(std::format("this agent's certificate {}: {}", left > 0 ? "expires soon" : "has expired", advice),
                      {{"expires", format_rfc3339(parts.life.expires)}});
  } while (co_await await_next_look(parts, stop));
  co_await beside.join();
}

}  // namespace steppe::agent
