#include "agent/main/cluster_role.h"

#include <unistd.h>

#include <algorithm>
#include <format>

#include "agent/client/dns/records.h"
#include "agent/cluster/discover/cluster_service.h"
#include "agent/cluster/discover/neighbours.h"
#include "agent/cluster/discover/srv.h"
#include "agent/cluster/enrollment/renewer.h"
#include "agent/cluster/enrollment/server_search.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/main/own_ports.h"
#include "agent/main/server_settings.h"
#include "agent/server/enrollment/peer_check.h"
#include "agent/server/keyring/introduction.h"
#include "agent/server/membership/federation.h"
#include "agent/services/providers/provider_link.h"
#include "agent/state/table.h"
#include "init/base/assert.h"
#include "init/base/bytes.h"
#include "init/base/version.h"
#include "init/io/epoll_loop.h"
#include "init/io/path_file.h"
#include "init/io/posix_disk.h"

namespace steppe::agent {
namespace {

constexpr Duration kLookAtAddress = std::chrono::seconds(10);
constexpr Duration kLookWhenSettled = std::chrono::seconds(30);
constexpr Duration kLookForNode = std::chrono::milliseconds(10);
constexpr Duration kLookAtNodes = std::chrono::seconds(1);
constexpr Duration kWrittenDown =
    std::chrono::seconds(3);  // a node that just came in with a token, in every server's state
constexpr const char* kIntroduced = "/introduced";  // in the client's state directory
constexpr int64_t kFounders = 3;  // of machines that only say whom they join

bool any_address(const std::string& ip) { return ip == "0.0.0.0" || ip == "::"; }

void warn_of_lax_certificates(const log::Logger& logger, const JoinSettings& join) {
  if (join.authority.empty()) return;
  if (join.rpc_upgrade_mode)
    logger.warn("tls.rpc_upgrade_mode is on: agents without a certificate are accepted. Turn it off once all have one");
  if (!join.role_names)
    logger.warn("tls.verify_server_hostname is false: any certificate of the authority may join as a server");
}

server::AutopilotRules configured_autopilot(const config::Autopilot& config) {
  return {.cleanup_dead_servers = config.cleanup_dead_servers.value_or(true),
          .last_contact_threshold = config.last_contact_threshold,
          .max_trailing_logs = static_cast<uint64_t>(config.max_trailing_logs),
          .min_quorum = static_cast<uint64_t>(config.min_quorum),
          .server_stabilization_time = config.server_stabilization_time};
}

server::Replica::Joining joining_of(const JoinSettings& join) {
  server::Replica::Joining joining{
      .expects = join.bootstrap_expect, .others = join.servers, .as_needed = join.as_needed};
  joining.target = join.server_target;
  joining.autopilot = configured_autopilot(join.autopilot);
  joining.discard_alone = join.discard_alone;
  joining.pause = std::min<Duration>(joining.pause, join.retry_interval);
  // A server that is told of no others is a cluster by itself, until another one invites it.
  if (joining.expects == 0 && joining.others.empty()) joining.expects = 1;
  // Alone among others that are told the same, each would found a cluster of its own.
  const auto names_many = [](const connections::ServerAddress& one) {
    return one.source != nullptr || discover::is_srv_name(one.host);
  };
  const bool many =
      static_cast<int64_t>(joining.others.size()) >= kFounders || std::ranges::any_of(joining.others, names_many);
  if (joining.as_needed && joining.expects <= 1) joining.expects = many ? kFounders : 1;
  if (join.joined) joining.expects = 0;
  return joining;
}

std::vector<connections::ServerAddress> parse_servers(const std::vector<std::string>& addresses) {
  std::vector<connections::ServerAddress> parsed;
  for (const std::string& text : addresses) {
    if (auto address = connections::ServerAddress::parse(text, 4647); address.ok())
      parsed.push_back(*std::move(address));
  }
  return parsed;
}

// A port other than the usual one may be the API's already, and is then reached through a proxy too.
std::vector<connections::ServerAddress> apis_beside(std::vector<connections::ServerAddress> servers) {
  std::erase_if(servers, [](const auto& one) { return one.source != nullptr || discover::is_srv_name(one.host); });
  for (connections::ServerAddress& one : servers) {
    if (one.port == 4647) one.port = 4646;
  }
  return servers;
}

io::Task<std::string> service_address(server::Core& core, std::string host) {
  if (core.settings.acl.enabled) co_return client::trusted_address(core.services(), host, core.rng);
  co_return client::catalog_address(core.services(), host, core.rng);
}

}  // namespace

void ClusterRole::renew(tls::Credentials credentials, const JoinSettings& fresh) {
  warn_of_lax_certificates(parts_.logger, fresh);
  conn_pool_->renew(std::move(credentials), certificate_rules(fresh));
}

Result<std::unique_ptr<ClusterRole>> ClusterRole::create(const Settings& settings, Parts parts,
                                                         std::function<void(const Error&)> failed) {
  auto role = std::unique_ptr<ClusterRole>(new ClusterRole(settings, std::move(parts)));
  const JoinSettings& join = settings.join;
  STEPPE_TRY(tls::Credentials credentials, make_credentials(join));
  connections::Pool::Settings connections{.credentials = std::move(credentials)};
  connections.trust.certificates = certificate_rules(join);
  warn_of_lax_certificates(role->parts_.logger, join);
  if (!join.key.empty()) connections.trust.keys = {join.key};
  if (settings.client) role->introduced_ = access((settings.state_dir + kIntroduced).c_str(), F_OK) == 0;
  if (settings.server) {
    connections.trust.rule.nodes_prove = join.introduction.enforcement == server::Introduction::Enforcement::kStrict;
    connections.trust.rule.keys_of = [it = role.get()](const std::string& id, std::string_view introduction) {
      return it->server_ == nullptr ? connections::NodeKeys()
                                    : server::keys_of_node(it->server_->core(), id, introduction);
    };
    connections.trust.admits = [it = role.get()](const connections::Peer& peer) {
      return it->server_ == nullptr ? Result<>() : server::check_peer(it->server_->core(), peer);
    };
  }
  connections.card = {.region = settings.region, .name = settings.name};
  connections.connections_per_address = join.connections_per_address;
  connections.handshake = join.handshake;
  connections.edge_pings = role->edge_pings();
  const Parts& with = role->parts_;
  connections.refused = [&metrics = with.metrics] { metrics.count(telemetry::Metric::kPeersRefused); };
  role->conn_pool_ = std::make_unique<connections::Pool>(with.loop, with.network, io::system_rng(), with.logger,
                                                         with.router, std::move(connections));
  if (settings.server) STEPPE_TRY_VOID(role->open_server(std::move(failed)));
  with.ways.attach(*role->conn_pool_, role->server_.get());
  return role;
}

// By which other agents reach this one: as configured, or the machine's own address where it listens on all.
std::string ClusterRole::rpc_address() const {
  if (!settings_.advertise_rpc.empty()) return settings_.advertise_rpc;
  std::string own = settings_.join.rpc_bind;
  if (any_address(own)) own = client::own_address(settings_.node, client::MachineView::look_at_network());
  return authority(own.empty() ? settings_.advertise_address : own, settings_.rpc_port);
}

Result<> ClusterRole::open_server(std::function<void(const Error&)> failed) {
  io::Loop& loop = parts_.loop;
  STEPPE_TRY(directory_, io::open_posix_directory(loop, settings_.server_dir, io::DiskCalls::kSyncWhileQuick));
  STEPPE_TRY(raft_directory_,
             io::open_posix_directory(loop, settings_.server_dir + "/raft", io::DiskCalls::kSyncWhileQuick));
  STEPPE_TRY(changes_directory_,
             io::open_posix_directory(loop, settings_.server_dir + "/changes", io::DiskCalls::kOnPool));
  server::Settings server;
  server.region = settings_.region;
  server.datacenter = settings_.node.datacenter;
  server.name = settings_.name;
  server.rpc_address = rpc_address();
  server.node_address = settings_.advertise_address;
  server.serf_port = settings_.serf_port;
  server.acl = settings_.acl;
  server.acl.reset_file = settings_.server_dir + "/acl-bootstrap-reset";
  const resolver::CatalogLookup find_service = [this](std::string host, const io::Deadline&) {
    return service_address(server_->core(), std::move(host));
  };
  server.acl.fetch = std::bind_front(providers::ask_provider, std::ref(loop), std::ref(parts_.network), find_service);
  const JoinSettings& join = settings_.join;
  server.heartbeats = {join.min_heartbeat_ttl, join.heartbeat_grace, std::max(0.1, join.max_heartbeats_per_second),
                       join.failover_heartbeat_ttl};
  server.suspects = join.suspects;
  apply_server_config(settings_.server_config, server);
  server.vault_identity = settings_.vault_identity;
  server.introduction = join.introduction;
  server.content_directory = content::store_directory(settings_.data_dir);
  server::ServerInfo own{.name = server.name,
                         .region = server.region,
                         .datacenter = server.datacenter,
                         .rpc_address = server.rpc_address,
                         .serf_port = server.serf_port};
  own.version = program_version();
  own.newest_cluster_version = state::newest_cluster_version();
  own.as_needed = join.as_needed;
  own.member_id = settings_.member_id;
  own.zone = join.zone;
  own.http_address = settings_.node.http_addr;
  server::Replica::Parts parts{loop,        io::system_rng(), parts_.logger, parts_.metrics,
                               *directory_, *raft_directory_, *conn_pool_};
  server_ = std::make_unique<server::Replica>(std::move(parts), std::move(server), std::move(own), joining_of(join));
  server_->core().find_service = find_service;
  server_->on_failure = std::move(failed);
  whole_server_ = assemble_server({*server_, *conn_pool_, parts_.dispatcher, parts_.router, parts_.ways, parts_.network,
                                   settings_.server_dir, settings_.data_dir + "/images", exposure_of(settings_)});
  changes_ = changes::serve_changes(
      {server_->core(), *conn_pool_, *changes_directory_, whole_server_->monitor(), parts_.forward_change},
      parts_.dispatcher);
  open_machine_services(find_service);
  return {};
}

void ClusterRole::open_machine_services(const resolver::CatalogLookup& find_service) {
  io::Loop& loop = parts_.loop;
  const JoinSettings& join = settings_.join;
  auto downloads = settings_.artifact;
  downloads.catalog = find_service;
  whole_server_->rollouts().download_with(client::make_artifact_fetcher(loop, settings_.program, downloads),
                                          settings_.data_dir + "/channel");

  netboot::Service::Options netboot{.images = settings_.data_dir + "/images",
                                    .bind = join.rpc_bind,
                                    .host_names = settings_.host_names,
                                    .server_target = join.server_target,
                                    .certificates = !join.authority.empty() && !settings_.cluster.enabled,
                                    .serves = [this] { return parts_.ways.serves(); }};
  netboot_ = std::make_unique<netboot::Service>(server_->core(), parts_.router, parts_.network,
                                                io::make_posix_links(loop), std::move(netboot));
  netboot_->add_methods(parts_.dispatcher);
}

io::Task<Result<>> ClusterRole::start() {
  if (server_ == nullptr) {
    if (!settings_.join.authority.empty() && !settings_.cluster.enabled)
      conn_pool_->set_api_addresses(apis_beside(settings_.join.client_servers));
    conn_pool_->hold_one(settings_.join.client_servers);
    co_return Result<>();
  }
  keeping_changes_.spawn(changes_->run(keeping_changes_.token()));
  STEPPE_CO_TRY_VOID(co_await whole_server_->start());
  netboot_->start();
  // Where the cluster has servers enough, this agent works for them.
  if (server_->works_for_others()) conn_pool_->hold_one(settings_.join.servers);
  co_return listen();
}

// Other agents come on both ports: people write the one or the other.
Result<> ClusterRole::listen() {
  if (settings_.dev) return {};  // a cluster of one, beside any other on this machine
  const JoinSettings& join = settings_.join;
  const auto listen_at = [this](const std::string& ip, uint16_t port, std::string_view what) -> Result<> {
    STEPPE_TRY_VOID(conn_pool_->listen({.ip = ip, .port = port}).wrap(what));
    return {};
  };
  Result<> listens;
  if (!rpc_listens_)
    listens = listen_at(join.rpc_bind, settings_.rpc_port, "RPC (another agent may be running; see ports.rpc)");
  rpc_listens_ = listens.ok();
  if (listens.ok() && settings_.serf_port != settings_.rpc_port) {
    listens = listen_at(join.serf_bind, settings_.serf_port, "port for joining servers (see ports.serf)");
  }
  if (listens.ok()) gossip();
  if (listens.ok() && conn_pool_->keys().empty() && join.authority.empty() && !join.rpc_bind.starts_with("127.") &&
      join.rpc_bind != "::1") {
    parts_.logger.warn(
        "other agents are let in without a key: whoever reaches this port may join as a server. `encrypt` in the "
        "server block ends that",
        {{"port", settings_.rpc_port}});
  }
  const bool alone = join.servers.empty() && join.bootstrap_expect <= 1 && server_->servers().size() <= 1;
  const bool said = std::exchange(ports_taken_, !listens.ok());
  if (said && listens.ok()) parts_.logger.info("other agents can join this one now", {});
  if (listens.ok() || said || !alone) return listens;
  parts_.logger.warn("other agents cannot join this one until its ports are free", {{"error", listens.error()}});
  return {};
}

// A cluster does its work without.
void ClusterRole::gossip() {
  const JoinSettings& join = settings_.join;
  auto socket = parts_.network.bind_datagram({.ip = join.serf_bind, .port = settings_.serf_port});
  if (!socket.ok()) {
    parts_.logger.warn("no gossip, and so no other regions (see ports.serf)", {{"error", socket.error()}});
    return;
  }
  connections::ServerAddress advertised = join.advertise_serf;
  if (advertised.host.empty() && join.serf_bind != join.rpc_bind && !any_address(join.serf_bind))
    advertised.host = join.serf_bind;
  server_->federation().start(*std::move(socket), std::move(advertised));
}

// A token proves the first time; from then on the servers know the node's own secret.
connections::NodeStanding ClusterRole::standing_of(const ClientRole::Standing& node) const {
  connections::NodeStanding out{.keys = {.own = connections::node_key(node.node_secret.reveal()), .signature = {}},
                                .insists = introduced_};
  const std::string& token = settings_.join.introduction_token;
  const size_t last = token.rfind('.');
  if (last == std::string::npos) return out;
  if (Result<std::string> signature = unbase64_url(token.substr(last + 1)); signature.ok()) {
    out.introduction = token.substr(0, last);
    out.keys.signature = Secret(*std::move(signature));
    out.insists = true;
  }
  return out;
}

void ClusterRole::remember_introduction() {
  introduced_ = true;
  const Result<> kept = io::create_path(settings_.state_dir + kIntroduced, "");
  if (!kept.ok() && kept.error().code() != Code::kExists)
    parts_.logger.warn("this node does not remember that it was introduced", {{"error", kept.error()}});
}

io::Task<void> ClusterRole::introduce(std::function<ClientRole::Standing()> node, io::Event& node_changed,
                                      std::stop_token stop) {
  const bool address_may_change =
      server_ != nullptr && settings_.advertise_rpc.empty() && any_address(settings_.join.rpc_bind);
  bool known = !settings_.client;
  MonoTime address_due = parts_.loop.now();
  while (!stop.stop_requested()) {
    if (ports_taken_) (void)listen();
    // The servers may tell a new machine that it is a node of theirs, or a copy that it is none.
    const ClientRole::Standing standing = node();
    if (standing.node_id != conn_pool_->card().node_id) {
      known = true;
      conn_pool_->set_node(standing.node_id, standing_of(standing));
    }
    if (!introduced_ && conn_pool_->met_strict_server()) {
      remember_introduction();
      conn_pool_->set_node(conn_pool_->card().node_id, standing_of(node()));
    }
    if (address_may_change && parts_.loop.now() >= address_due) {
      address_due = parts_.loop.now() + (known ? kLookAtAddress : kLookForNode);
      auto work = [this] { return rpc_address(); };
      server_->set_address(co_await io::run_blocking(parts_.loop, std::move(work)));
    }

    const bool settled = server_ == nullptr && standing.registered && !ports_taken_;
    const Duration pause = settled ? kLookWhenSettled : known ? kLookAtNodes : kLookForNode;
    (void)co_await node_changed.wait(io::Deadline::in(parts_.loop, pause, stop));
  }
}

io::Task<void> ClusterRole::watch_nodes(std::stop_token stop) {
  const bool strict = settings_.join.introduction.enforcement == server::Introduction::Enforcement::kStrict;
  if (server_ == nullptr || !strict) co_return;
  while ((co_await io::sleep_for(parts_.loop, kLookAtNodes, stop)).ok()) {
    conn_pool_->drop_nodes(kWrittenDown, [this](const std::string& id) {
      return server::keys_of_node(server_->core(), id, {}).own.empty();
    });
  }
}

// A server that looks for others on its networks is found there itself.
io::Task<void> ClusterRole::be_found(std::stop_token stop) {
  if (server_ == nullptr) co_return;
  for (const connections::ServerAddress& other : settings_.join.servers) {
    const Result<discover::Provider> provider = discover::parse_provider(other.host);
    if (!provider.ok() || provider->kind != discover::Provider::Kind::kMdns) continue;
    const auto offer = [this]() -> std::optional<discover::Offer> {
      const Result<io::Address> at = io::Address::parse(server_->own().rpc_address);
      if (!at.ok()) return std::nullopt;
      return discover::Offer{.name = settings_.name, .at = *at};
    };
    co_await discover::answer_neighbours(parts_.loop, parts_.logger, provider->type, offer, stop);
    co_return;
  }
}

io::Task<void> ClusterRole::lose_patience(std::function<void(const Error&)> failed, std::stop_token stop) {
  const auto& others = server_ == nullptr ? settings_.join.client_servers : settings_.join.servers;
  if (settings_.join.patience == Duration::zero() || others.empty()) co_return;
  (void)co_await io::sleep_for(parts_.loop, settings_.join.patience, stop);
  if (stop.stop_requested() || conn_pool_->met_server()) co_return;
  std::string asked;
  for (const connections::ServerAddress& address : others) asked += (asked.empty() ? "" : ", ") + address.text();
  failed(Error(Code::kUnavailable,
               std::format("no server was found in the {} s that retry_max and retry_interval give: {}",
                           settings_.join.patience / std::chrono::seconds(1), asked)));
}

void ClusterRole::hear_of_servers(const std::vector<std::string>& addresses) {
  if (has_seat()) return;
  heard_servers_ = addresses;
  std::vector<connections::ServerAddress> known = parse_servers(addresses);
  std::ranges::move(parse_servers(found_servers_), std::back_inserter(known));
  // Those of the configuration stay: the others may all have moved.
  const auto& configured = server_ == nullptr ? settings_.join.client_servers : settings_.join.servers;
  for (const connections::ServerAddress& address : configured) {
    if (!std::ranges::contains(known, address)) known.push_back(address);
  }
  if (!known.empty()) conn_pool_->hold_one(std::move(known));
}

void ClusterRole::hear_of_apis(const std::vector<std::string>& addresses) {
  if (server_ == nullptr) conn_pool_->set_api_addresses(parse_servers(addresses));
}

io::Task<void> ClusterRole::watch_edge_link(std::function<void()> changed, std::stop_token stop) {
  while (settings_.edge.enabled && (co_await conn_pool_->changed().wait({.stop = stop})).ok()) {
    if (!has_seat()) changed();
  }
}

void ClusterRole::use_found_servers(const std::vector<std::string>& addresses) {
  const bool news = std::exchange(found_servers_, addresses) != addresses;
  if (server_ != nullptr && news) server_->look_also_at(parse_servers(addresses));
  if (has_seat()) return;

  // Each dead address takes seconds, so new ones are first tried alone.
  if (news && !addresses.empty()) conn_pool_->hold_one(parse_servers(addresses));
  else if (news || !addresses.empty()) hear_of_servers(heard_servers_);
}

io::Task<void> ClusterRole::offer_api(std::string authority_id, std::stop_token stop) {
  const bool only_local = discover::is_on_loopback(authority(settings_.join.rpc_bind, settings_.rpc_port));
  if (server_ == nullptr || only_local) co_return;

  const auto offer = [this]() -> std::optional<discover::Offer> {
    Result<io::Address> at = io::Address::parse(server_->own().rpc_address);
    if (!at.ok() || !server_->enrolled() || discover::is_on_loopback(at->text())) return std::nullopt;
    at->port = settings_.advertise_http_port;
    return discover::Offer{.name = settings_.name, .at = *at};
  };
  co_await discover::answer_neighbours(parts_.loop, parts_.logger, discover::cluster_service(authority_id).type, offer,
                                       stop);
}

io::Task<void> ClusterRole::follow_moved_servers(enrollment::Renewer& renewer, std::stop_token stop) {
  if (!settings_.cluster.mdns) co_return;
  io::Scope beside(parts_.loop);
  beside.spawn(offer_api(renewer.enrollment().grant().authority().id(), stop));

  const auto is_lost = [this] { return has_seat() ? !server_->trouble().empty() : conn_pool_->servers().empty(); };
  const auto found = [&](const schema::ClusterServers& servers) {
    renewer.add_servers(servers);
    use_found_servers({servers.rpc().begin(), servers.rpc().end()});
  };
  co_await enrollment::keep_searching(
      {parts_.loop, parts_.network, io::system_rng(), parts_.logger, renewer.enrollment(), conn_pool_->changed(),
       is_lost, found, server_ == nullptr ? edge_pings() : Duration::zero()},
      stop);
  co_await beside.join();
}

io::Task<void> ClusterRole::stop() {
  if (server_ != nullptr) {
    netboot_->request_stop();
    co_await whole_server_->stop();
    co_await netboot_->join();
    keeping_changes_.request_stop();
    co_await keeping_changes_.join();
  }
  co_await conn_pool_->stop();
}

}  // namespace steppe::agent
