#include "agent/main/agent.h"

#include <sys/stat.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <format>

#include "agent/acl/resolver.h"
#include "agent/changes/node_ledger.h"
#include "agent/content/registry/registry_api.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/main/migrated_settings.h"
#include "agent/main/task_environment.h"
#include "agent/monitoring/conditions/monitor.h"
#include "agent/server/files/server_files.h"
#include "agent/cluster/connections/shared_port.h"
#include "agent/fetch/artifact_fetcher.h"
#include "agent/http/api.h"
#include "agent/routes/link_endpoint.h"
#include "agent/http/server.h"
#include "agent/logs/forward/host_feeds.h"
#include "agent/machine/appliance.h"
#include "agent/machine/cluster_clock.h"
#include "agent/machine/first_token.h"
#include "agent/machine/machine_api.h"
#include "agent/machine/rescue/console_endpoint.h"
#include "agent/machine/rescue/start_orders.h"
#include "agent/machine/uplink_watch.h"
#include "init/machine/network/uplink_routes.h"
#include "agent/main/agent_endpoint.h"
#include "agent/main/certificates.h"
#include "agent/main/client_role.h"
#include "agent/main/cluster_role.h"
#include "agent/routes/dual_stack.h"
#include "agent/routes/front_door.h"
#include "agent/routes/host_endpoint.h"
#include "agent/routes/leaving.h"
#include "agent/routes/metrics_endpoint.h"
#include "agent/main/host_file_settings.h"
#include "agent/main/host_shutdown.h"
#include "agent/main/node_neighbours.h"
#include "agent/main/own_ports.h"
#include "agent/telemetry/logging/repeated_warnings.h"
#include "agent/routes/rights_endpoint.h"
#include "agent/main/server_settings.h"
#include "agent/main/service_notices.h"
#include "agent/main/service_settings.h"
#include "agent/main/signals.h"
#include "agent/main/volume_settings.h"
#include "agent/server/access/acl_endpoint.h"
#include "agent/server/access/acl_records.h"
#include "agent/server/membership/routes.h"
#include "agent/tls/server_identity.h"
#include "agent/tls/certificate.h"
#include "init/base/text.h"
#include "init/base/version.h"
#include "init/io/free_memory.h"
#include "init/io/epoll_loop.h"
#include "init/io/posix_child.h"
#include "init/io/posix_disk.h"
#include "init/io/posix_net.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/process.h"

namespace steppe::agent {

namespace {

constexpr size_t kPoolThreads = 2;  // beside those of the scheduler workers
constexpr Duration kLastCalls = std::chrono::seconds(5);  // a command inside a task that ignores its end is killed by then

// mkdir -p with mode 0700 below a path that only the administrator controls.
Result<> make_directories(const std::string& path, mode_t mode = 0700) {
  for (size_t at = path.find('/', 1);; at = path.find('/', at + 1)) {
    const std::string part = path.substr(0, at);
    const bool last = path.find_first_not_of('/', at) == std::string::npos;
    const bool made = mkdir(part.c_str(), last ? mode : 0755) == 0;
    if (!made && errno != EEXIST) return Error::from_errno(errno, "mkdir " + part);
    if (made && last && chmod(part.c_str(), mode) != 0) return Error::from_errno(errno, "chmod " + part);
    if (last) return {};
  }
}

TaskEnvironment host_environment(const Settings& settings, const log::Logger& logger) {
  TaskEnvironment environment = task_environment(settings);
  if (!environment.withheld.empty()) {
    logger.info("tasks do not get these variables, or the passwords in them; the client option env.allowlist allows that",
                {{"names", join(environment.withheld, ",")}});
  }
  return environment;
}

std::map<uint16_t, Ipv6Peers> ipv6_peers(const Settings& settings) {
  const auto peers = [](bool authenticated) { return authenticated ? Ipv6Peers::kAll : Ipv6Peers::kNearby; };
  const Ipv6Peers agents = peers(authenticates_agents(settings));
  return {{settings.http_port, peers(authenticates_api(settings))}, {settings.rpc_port, agents}, {settings.serf_port, agents}};
}

// Everything an agent has, in the order it is made; the destructor takes it apart the other way round.
class Agent {
 public:
  Agent(Settings settings, std::unique_ptr<io::EpollLoop> loop, std::unique_ptr<Signals> signals)
      : settings_(std::move(settings)),
        sink_(std::make_shared<LogTap>(make_log_sink(STDOUT_FILENO, settings_.log_format))),
        logger_(sink_, &io::system_clock(), log::Level::kTrace),
        loop_(std::move(loop)),
        signals_(std::move(signals)),
        metrics_(io::system_clock()),
        resolver_(endpoint::open_resolver()),
        tokens_(*loop_, settings_.acl.outage),
        dispatcher_(settings_.acl.enabled ? tokens_ : *resolver_, io::system_clock()),
        network_(with_dual_stack(io::make_posix_network(*loop_), ipv6_peers(settings_), logger_)),
        routes_([this] { return client_ ? client_->node_id() : std::string(); }),
        recorder_(*loop_, settings_.acl.enabled ? tokens_ : *resolver_, [this] { return routes_.serves(); }, std::bind_front(&Agent::ledger, this)),
        handlers_(recorder_.at_handlers(dispatcher_)),
        routing_(*loop_, *handlers_, routes_),
        entrance_(recorder_.at_entrance(routing_)),
        router_(*entrance_),
        node_ledger_(*loop_, router_, logger_, std::bind_front(&Agent::own_node, this)),
        failed_(*loop_) {}

  Result<> prepare();
  io::Task<void> life(int& exit_code);
  io::EpollLoop& loop() { return *loop_; }
  void clean_up();

 private:
  Result<> open_logs();
  std::string forwarding_dir() const { return settings_.data_dir + "/log-forwarding"; }
  io::Task<void> forward_logs(std::stop_token stop);
  changes::Ledger& ledger() { return routes_.serves() ? cluster_->ledger() : node_ledger_; }
  changes::NodeLedger::Node own_node() const;
  void forward_change(WallTime time, std::string_view line, bool is_refusal);
  Result<> make_places();
  void name_addresses();
  Result<> listen();
  void serve_api(std::unique_ptr<io::Listener> listener);
  void announce();
  void report(io::Scope& scope);
  io::Task<void> wait_for_the_end();
  io::Task<void> drain_node();
  io::Task<void> hear_hurry(io::Scope& draining);
  io::Task<void> shut_down();
  io::Task<void> watch_failure();
  io::Task<void> follow_leases(std::stop_token stop);
  void tend_machine(io::Scope& scope);
  io::Task<void> watch_uplinks(std::stop_token stop);
  rescue::AgentStatus console_status() const;
  io::Task<void> serve_console(std::stop_token stop);
  void start_again(const std::stop_token& stop, const Error& why);
  void fail(const Error& error);
  void reload();
  Result<> renew_certificates(const Settings& fresh);
  io::Task<void> keep_certificates(std::stop_token stop);

  Settings settings_;
  std::shared_ptr<LogTap> sink_;
  logs::HostFeeds host_logs_{settings_.logs.receivers};
  log::Logger logger_;
  std::unique_ptr<io::EpollLoop> loop_;
  std::unique_ptr<Signals> signals_;
  telemetry::Registry metrics_;
  std::unique_ptr<endpoint::Resolver> resolver_;
  acl::Resolver tokens_;  // instead, with ACLs
  endpoint::Dispatcher dispatcher_;
  std::unique_ptr<io::Network> network_;
  server::Routes routes_;
  changes::Recorder recorder_;
  // A call passes entrance_, routing_ and, if this agent answers it, handlers_ and dispatcher_.
  std::unique_ptr<endpoint::Caller> handlers_;
  endpoint::Router routing_;
  std::unique_ptr<endpoint::Caller> entrance_;
  endpoint::Caller& router_;  // for all callers
  changes::NodeLedger node_ledger_;
  io::Event failed_;
  io::Event node_changed_{*loop_};  // pulsed for ClientRole::on_standing
  kernel::Fd lock_;  // of the data directory
  std::unique_ptr<ClusterRole> cluster_;
  std::optional<server::AclRecords> acl_records_;
  std::unique_ptr<ClientRole> client_;
  std::unique_ptr<AgentEndpoint> endpoint_;
  std::unique_ptr<HostEndpoint> host_;
  std::optional<MetricsEndpoint> metrics_endpoint_;
  std::unique_ptr<io::Processes> processes_;
  std::unique_ptr<client::ArtifactFetcher> machine_files_;
  std::unique_ptr<machine_api::MachineApi> machine_;
  std::unique_ptr<http::Api> api_;
  std::optional<content::RegistryApi> registry_;
  std::unique_ptr<http::Server> http_;
  std::optional<tls::ServerIdentity> identity_;  // of the API
  enrollment::CertificateLife certificate_;
  io::Event certificate_changed_{*loop_};
  io::Address http_address_;
  bool failing_ = false;
  bool stops_tasks_ = false;  // by SIGUSR2, which `cluster leave` and `cluster stop-host` send
  bool leaves_ = false;  // the cluster, by the signal that ends it
};

Result<> Agent::open_logs() {
  sink_->set_level(settings_.log_level);
  for (const auto& sink : host_logs_.sinks()) sink_->add_sink(count_repeated_warnings(sink));
  if (!settings_.log_file.path.empty()) {
    // An agent that ran while the key had no effect still starts.
    auto file = open_log_file(settings_.log_file, settings_.log_format, io::system_clock().wall());
    if (file.ok()) sink_->add_sink(count_repeated_warnings(*std::move(file)));
    else logger_.error("log_file is not written", {{"error", file.error()}});
  }
  if (!settings_.syslog_facility.empty()) {
    STEPPE_TRY(auto syslog, open_syslog(settings_.syslog_facility, settings_.log_format).wrap("syslog_facility"));
    sink_->add_sink(count_repeated_warnings(std::move(syslog)));
  }
  return {};
}

io::Task<void> Agent::forward_logs(std::stop_token stop) {
  logs::ForwardContext context{*loop_, *network_, io::system_rng(), logger_, host_logs_.counters(), settings_.name, forwarding_dir()};
  if (cluster_->server() != nullptr) context.catalog = cluster_->server()->core().find_service;
  co_await host_logs_.run(context, std::move(stop));
}

changes::NodeLedger::Node Agent::own_node() const {
  const ClientRole::Standing node = client_ ? client_->standing() : ClientRole::Standing();
  return {node.node_id, node.node_secret};
}

void Agent::forward_change(WallTime time, std::string_view line, bool is_refusal) {
  if (!host_logs_.forwards_changes()) return;

  using Worth = logs::AgentFeed::Worth;
  host_logs_.add_change({.time = time, .text = std::string(line)}, is_refusal ? Worth::kMinor : Worth::kFull);
}

Result<> Agent::make_places() {
  if (settings_.data_dir.empty()) {
    char name[] = "/tmp/steppe-dev-XXXXXX";
    if (mkdtemp(name) == nullptr || chmod(name, 0711) != 0) return Error::from_errno(errno, "make a directory in /tmp");
    settings_.data_dir = name;
  }
  STEPPE_TRY_VOID(make_directories(settings_.data_dir, 0711));
  // Two agents in one directory would each lead a cluster of one, and write over each other's log.
  auto lock = kernel::lock_file(settings_.data_dir + "/lock");
  if (!lock.ok()) {
    bool other = lock.error().code() == Code::kUnavailable;
    return std::move(lock).error().wrap(other ? std::format("{} is in use by another agent (stop it, or give this one another -data-dir)", settings_.data_dir) : settings_.data_dir);
  }
  lock_ = *std::move(lock);
  if (settings_.server_dir.empty()) settings_.server_dir = settings_.data_dir + "/server";
  if (settings_.state_dir.empty()) settings_.state_dir = settings_.data_dir + "/client";
  if (settings_.alloc_dir.empty()) settings_.alloc_dir = settings_.data_dir + "/alloc";
  for (const std::string& part : {settings_.server_dir + "/raft", settings_.server_dir + "/changes", settings_.state_dir, settings_.data_dir + "/run"}) STEPPE_TRY_VOID(make_directories(part));
  // Tasks of other users pass through on the way to their own directories.
  STEPPE_TRY_VOID(make_directories(settings_.alloc_dir, 0711));
  return restrict_data_directories(settings_);
}

// Tools go to the address that the cluster names: "every address" would lead each of them to itself.
void Agent::name_addresses() {
  std::string& own = settings_.advertise_address;
  if (own.empty()) own = settings_.bind_address;
  if (own == "0.0.0.0" || own == "::") {
    settings_.node.http_addr_is_own = true;
    if (const std::string found = client::own_address(settings_.node, client::MachineView::look_at_network()); !found.empty()) own = found;
  }
  settings_.node.http_addr = authority(own, settings_.advertise_http_port);
}

Result<> Agent::prepare() {
  STEPPE_TRY_VOID(open_logs());
  if (Result<> raised = kernel::raise_open_files(); !raised.ok()) logger_.warn("the open file limit allows few tasks and connections", {{"error", raised.error()}});
  STEPPE_TRY_VOID(make_places().wrap("data directory"));
  name_addresses();
  if (settings_.client) migrate_node(settings_, logger_);
  if (settings_.client) STEPPE_TRY_VOID(find_introduction(settings_.join, settings_.state_dir));
  const auto failed = [this](const Error& error) { fail(error); };
  STEPPE_TRY(cluster_, ClusterRole::create(settings_, {*loop_, *network_, logger_, metrics_, dispatcher_, router_, routes_, std::bind_front(&Agent::forward_change, this)}, failed));
  if (cluster_->server() != nullptr) acl_records_.emplace(cluster_->server()->core(), [this] { return routes_.serves(); });
  tokens_.attach(router_, acl_records_ ? &*acl_records_ : nullptr);
  if (settings_.machine_open) dispatcher_.open_machine_verbs();
  if (settings_.client) {
    const ClientRole::Places places{settings_.state_dir, settings_.alloc_dir, settings_.data_dir + "/run", forwarding_dir(), host_logs_};
    STEPPE_TRY(client_, ClientRole::create(settings_, places, host_environment(settings_, logger_), logger_, router_).wrap("client"));
    client_->add_methods(dispatcher_);
    serve_link(*loop_, cluster_->pool(), dispatcher_);
    client_->on_standing([this] { loop_->post([this] { node_changed_.pulse(); }); });
    client_->on_servers([this](std::vector<std::string> servers) {
      loop_->post([this, servers = std::move(servers)] { cluster_->hear_of_servers(servers); });
    });
  }
  endpoint_ = std::make_unique<AgentEndpoint>(settings_, *loop_, cluster_->server(), client_.get());
  endpoint_->add_methods(dispatcher_);
  host_ = std::make_unique<HostEndpoint>(settings_.dev, *loop_, sink_);
  host_->add_methods(dispatcher_);
  MetricsEndpoint::Parts measured{*loop_, *network_, logger_, metrics_, dispatcher_, cluster_->server()};
  if (client_) {
    measured.client = std::bind_front(&ClientRole::metrics, client_.get());
    measured.update_client = std::bind_front(&ClientRole::update_metrics, client_.get());
    measured.link = [this](telemetry::Report& into) { report_link(*loop_, cluster_->pool().link(), into); };
  }
  measured.forwarding = [this](telemetry::Report& into) { host_logs_.counters().report(into); };
  if (const auto* monitor = cluster_->conditions()) measured.conditions = std::bind_front(&conditions::Monitor::report, monitor);
  metrics_endpoint_.emplace(settings_.telemetry, settings_.name, std::move(measured));
  serve_rights(*loop_, dispatcher_);
  processes_ = io::make_posix_processes(*loop_);
  machine_files_ = client::make_artifact_fetcher(*loop_, settings_.program, settings_.artifact);
  machine_api::MachineApi::Options machine{.root = {}, .directory = settings_.data_dir + "/machine"};
  machine.fetch = [this](const kernel::Beneath& into, machine_api::MachineApi::Options::Fetch what, io::Deadline deadline) {
    client::ArtifactFetcher::Request request{.source = std::move(what.url), .destination = std::move(what.name), .mode = "file"};
    request.options = {{"checksum", "sha256:" + what.sha256}, {"archive", "false"}};
    request.max_bytes = what.most;
    return machine_files_->fetch_file(into, std::move(request), deadline);
  };
  machine.obeys_servers = settings_.acl.enabled || settings_.machine_open;
  machine_ = std::make_unique<machine_api::MachineApi>(*loop_, *processes_, logger_, std::move(machine));
  machine_->serve(dispatcher_);
  return listen();
}

Result<> Agent::listen() {
  api_ = std::make_unique<http::Api>(router_, *loop_, logger_, settings_.region);
  using Acls = content::RegistryApi::Acls;
  registry_.emplace(router_, *loop_, io::system_rng(), settings_.acl.enabled ? Acls::kOn : Acls::kOff);
  http::ServerOptions options;
  options.extra_headers.assign(settings_.response_headers.begin(), settings_.response_headers.end());
  options.extra_headers.emplace_back("X-Content-Type-Options", "nosniff");  // a task's file is never run as a script
  options.host_names = settings_.host_names;
  if (!is_loopback(settings_.bind_address)) options.other_names = http::OtherNames::kPrivate;
  options.connections_per_address = settings_.connections_per_address;
  options.in_pieces = [](std::string_view method, std::string_view path) {
    return http::Api::body_in_pieces(method, path) || content::is_blob_upload(method, path);
  };
  options.body_limit = [](std::string_view method, std::string_view path) {
    return content::is_registry_path(path) ? content::kMaxManifest : http::Api::body_limit(method, path);
  };
  const config::UiLabel& label = settings_.ui_label;
  ui::SiteSettings site{settings_.ui_enabled, settings_.acl.enabled, label.text, label.background_color, label.text_color};
  const auto api = [this](http::Request& request, http::ResponseWriter& writer) {
    metrics_.count(telemetry::Metric::kHttpRequest);
    if (machine_->appliance()) machine_->witness().note_caller(request.remote);
    if (content::is_registry_path(request.path)) return registry_->handle(request, writer, identity_.has_value());
    return api_->handle(request, writer);
  };
  http_ = std::make_unique<http::Server>(*loop_, io::system_rng(), logger_, std::move(options), front_door(*loop_, std::move(site), api));
  Result<std::unique_ptr<io::Listener>> listener = network_->listen({.ip = settings_.bind_address, .port = settings_.http_port});
  if (!listener.ok()) return std::move(listener).wrap("HTTP API (another agent may be running; see -bind and ports)").error();
  http_address_ = (*listener)->local();
  if (!settings_.tls.certificate.empty()) {
    STEPPE_TRY(identity_, api_identity(settings_.tls));
  }
  std::vector<std::unique_ptr<io::Listener>> more;
  for (const std::string& ip : settings_.more_bind_addresses) {
    STEPPE_TRY(more.emplace_back(), network_->listen({.ip = ip, .port = http_address_.port}).wrap("HTTP API"));
  }
  serve_api(std::move(*listener));
  for (std::unique_ptr<io::Listener>& one : more) serve_api(std::move(one));
  return {};
}

void Agent::serve_api(std::unique_ptr<io::Listener> listener) {
  if (settings_.server) {
    const auto adopt = std::bind_front(&connections::Pool::adopt, &cluster_->pool());
    listener = connections::divert_agents(std::move(listener), adopt);
  }
  http_->serve(tls_when_set(std::move(listener), identity_));
}

void Agent::announce() {
  const std::string roles = std::string(settings_.server ? "server" : "") + (settings_.server && settings_.client ? "," : "") + (settings_.client ? "client" : "");
  logger_.info("Steppe agent started", {{"version", program_version()}, {"roles", roles}, {"region", settings_.region}, {"http", http_address_.text()}, {"data_dir", settings_.data_dir}});
  if (!settings_.ignored.empty()) {
    for (const std::string& key : settings_.ignored) logger_.warn("configuration is known but not acted on by this version", {{"key", key}});
  }
  if (settings_.drain_deadline && !settings_.leave_on_interrupt && !settings_.leave_on_terminate) {
    logger_.warn("drain_on_shutdown does nothing without leave_on_terminate or leave_on_interrupt");
  }
  if (settings_.is_api_confined) {
    logger_.info("the API listens on loopback only, since it has no ACLs or client certificates",
                 {{"to_open_it", "bind_addr = \"0.0.0.0\""}});
  }
  if (!is_loopback(http_address_.ip) && !authenticates_api(settings_)) {
    logger_.warn("!!! THE API LISTENS BEYOND THIS MACHINE WITHOUT ACCESS CONTROL: whoever reaches it runs commands here as root. Bind to 127.0.0.1 or keep the port behind a firewall !!!", {{"http", http_address_.text()}});
  }
}

// To whoever started us, until the scope stops.
void Agent::report(io::Scope& scope) {
  const Tell tell = [](const std::string& words) { sd_notify(0, words.c_str()); };
  uint64_t limit_us = 0;
  if (sd_watchdog_enabled(0, &limit_us) > 0) {
    const auto others_turn = [this] { return !client_ || client_->turned(); };
    tell("WATCHDOG=1");  // PID 1 watches from the first one on
    scope.spawn(tell_alive(*loop_, std::chrono::microseconds(limit_us), others_turn, tell, scope.token()));
  }
  const auto look = [this] {
    Standing standing;
    if (server::Replica* server = cluster_->server(); server != nullptr && !server->works_for_others()) {
      standing.server_leads = server->leading();
      standing.leader_known = server->leader() != nullptr;
      standing.awaits_bootstrap = server->leading() && server::awaits_bootstrap(server->core());
    }
    if (client_) standing.client_connected = client_->healthy();
    return standing;
  };
  scope.spawn(tell_standing(*loop_, look, tell, scope.token(), cluster_->server() == nullptr ? &node_changed_ : nullptr));
}

void Agent::fail(const Error& error) {
  // From any thread.
  loop_->post([this, error] {
    if (cluster_->starts_again()) logger_.warn("the agent starts again", {{"why", error}});
    else logger_.error("the agent ends because of an error", {{"error", error}});
    failing_ = true;
    failed_.set();
  });
}

// All or none. TLS is turned on this way, but never off.
Result<> Agent::renew_certificates(const Settings& fresh) {
  std::optional<tls::Credentials> among_agents;
  std::optional<tls::ServerIdentity> of_api;
  if (!fresh.join.authority.empty()) {
    STEPPE_TRY(among_agents, make_credentials(fresh.join));
  }
  if (!fresh.tls.certificate.empty()) {
    STEPPE_TRY(of_api, api_identity(fresh.tls));
  }
  if (among_agents) cluster_->renew(*std::move(among_agents), fresh.join);
  if (of_api && identity_) identity_->become(*of_api);
  else if (of_api) identity_ = of_api;
  if ((identity_ && !of_api) || (!settings_.join.authority.empty() && !among_agents)) logger_.warn("tls stays on until the agent is restarted");
  if (among_agents || of_api) certificate_ = certificate_life(fresh);
  certificate_changed_.pulse();
  return {};
}

void Agent::start_again(const std::stop_token& stop, const Error& why) {
  if (stop.stop_requested()) return;
  cluster_->plan_restart();
  fail(why);
}

io::Task<void> Agent::keep_certificates(std::stop_token stop) {
  certificate_ = certificate_life(settings_);
  const auto restart = std::bind_front(&Agent::start_again, this, stop);
  return watch_certificates({*loop_, *network_, logger_, metrics_, router_, settings_, cluster_->server(), client_.get(), certificate_,
                             certificate_changed_, std::bind_front(&Agent::renew_certificates, this),
                             cluster_->turned_away(), restart, *cluster_},
                            std::move(stop));
}

void Agent::reload() {
  Result<Settings> fresh = reload_settings(settings_);
  Result<> done;
  if (!fresh.ok()) done = fresh.error();
  else if (!settings_.cluster.enabled) done = renew_certificates(*fresh);
  if (!done.ok()) {
    logger_.error("configuration not reloaded: this agent goes on as it was", {{"error", done.error()}});
    return;
  }
  sink_->set_level(fresh->log_level);
  logger_.info("configuration reloaded", {{"log_level", fresh->log_level ? log::level_name(*fresh->log_level) : "off"}});
}

io::Task<void> Agent::watch_failure() {
  static_cast<void>(co_await failed_.wait());
  // Wakes the wait for signals: the process tells itself.
  kill(getpid(), SIGTERM);
}

// Looked up each time: a machine's address may come late, and change.
rescue::AgentStatus Agent::console_status() const {
  rescue::AgentStatus status{.name = settings_.name, .region = settings_.region};
  if (settings_.ui_enabled && !is_loopback(settings_.bind_address)) {
    const std::string host = address_for_neighbours(settings_);
    if (!host.empty() && !is_loopback(host))
      status.ui = std::format("{}://{}/ui/", identity_ ? "https" : "http", authority(host, http_address_.port));
  }
  if (!client_) return status;

  const ClientRole::Standing node = client_->standing();
  status.node_id = node.node_id;
  status.connected = client_->healthy();
  status.problems = {node.waiting, node.disk_trouble};
  return status;
}

io::Task<void> Agent::serve_console(std::stop_token stop) {
  return rescue::serve_console({*loop_, *network_, logger_, router_, cluster_->server(), settings_.data_dir,
                                std::bind_front(&Agent::console_status, this),
                                std::bind_front(&Agent::start_again, this, stop)},
                               stop);
}

io::Task<Result<>> pass_probe() { co_return Result<>(); }

// A server holds no connection that could test an uplink, so it goes by their carriers alone.
io::Task<void> Agent::watch_uplinks(std::stop_token stop) {
  connections::Pool& pool = cluster_->pool();
  const auto serves = [this] { return cluster_->server() != nullptr && !cluster_->server()->works_for_others(); };
  const auto probe = [serves, &pool](io::Network& via, Duration limit, std::stop_token until) {
    return serves() ? pass_probe() : pool.probe(via, limit, std::move(until));
  };
  return machine_api::watch_uplinks({.loop = *loop_,
                                     .logger = logger_,
                                     .root = "/",
                                     .hears_servers = [serves, &pool] { return serves() || pool.hears_server(); },
                                     .probe = probe,
                                     .on_new_uplink = [&pool] { pool.redial(); },
                                     .on_metering_change = [this] { if (machine_->on_change) machine_->on_change(); }},
                                    std::move(stop));
}

void Agent::tend_machine(io::Scope& scope) {
  if (!machine_->appliance()) return;
  machine_->edge = settings_.edge.enabled;
  const auto cluster = [this] {
    server::Replica* server = cluster_->server();
    return machine_api::ConfigWitness::Cluster{.joined = client_ ? client_->healthy() : server != nullptr && server->leader() != nullptr,
                                               .has_others = server == nullptr || server->works_for_others() || server->servers().size() > 1,
                                               .since_heartbeat = client_ ? std::optional(client_->standing().since_heartbeat) : std::nullopt};
  };
  scope.spawn(machine_->witness().run(router_, cluster, scope.token()));
  scope.spawn(watch_uplinks(scope.token()));
  if (settings_.cluster.create) scope.spawn(machine_api::retire_first_token(*loop_, logger_, scope.token()));
  const Duration clock_period = std::chrono::minutes(settings_.edge.enabled ? 60 : 2);
  scope.spawn(machine_api::follow_cluster_clock(*loop_, router_, logger_, clock_period, scope.token()));
}

io::Task<void> Agent::follow_leases(std::stop_token stop) {
  if (!client_ || !machine_->appliance()) co_return;
  const auto who = [this] {
    const ClientRole::Standing node = client_->healthy() ? client_->standing() : ClientRole::Standing();
    const server::Replica* server = cluster_->server();
    return machine_api::LeaseFollower::Who{node.node_id, node.node_secret, server != nullptr && server->enrolled() ? server->identity().id : "", address_for_neighbours(settings_)};
  };
  machine_api::Appliance appliance(*machine_);
  const auto locks = [this] { return client_->take_update_locks(*loop_); };
  const auto metered = [] { return network::uplink_in_use(network::published_uplinks("/")).metered; };
  machine_api::LeaseFollower follower({*loop_, *network_, io::system_rng(), logger_, router_, appliance, client_->neighbours(), who, locks, metered,
                                       std::bind_front(&ClientRole::offer_extension, client_.get())});
  machine_->on_change = [&follower] { follower.look_again(); };
  co_await follower.run(std::move(stop));
  machine_->on_change = nullptr;
}

io::Task<void> Agent::wait_for_the_end() {
  while (true) {
    const Result<int> signal = co_await signals_->next(*loop_, {});
    if (!signal.ok()) co_return;
    if (*signal == SIGHUP) {
      reload();
      continue;
    }
    if (!failing_) logger_.info("signal received, stopping", {{"signal", *signal == SIGINT ? "interrupt" : "terminated"}});
    stops_tasks_ = *signal == SIGUSR2;
    leaves_ = !failing_ && !stops_tasks_ && (*signal == SIGINT ? settings_.leave_on_interrupt : settings_.leave_on_terminate);
    co_return;
  }
}

io::Task<void> Agent::hear_hurry(io::Scope& draining) {
  Result<int> signal = SIGHUP;
  while (signal.ok() && *signal == SIGHUP) signal = co_await signals_->next(*loop_, {.stop = draining.token()});
  draining.request_stop();
}

io::Task<void> Agent::drain_node() {
  const ClientRole::Standing node = client_->standing();
  if (node.node_id.empty() || !node.registered) co_return;  // it may be a copy, which would drain the original
  logger_.info("draining this node; another signal ends the agent at once");
  io::Scope draining(*loop_);
  draining.spawn(hear_hurry(draining));
  const OwnDrain drain{node.node_id, node.node_secret, *settings_.drain_deadline, settings_.drain_ignore_system_jobs};
  const Result<> drained = co_await drain_own_node(*loop_, router_, logger_, drain, draining.token());
  if (drained.ok()) logger_.info("this node is drained");
  else logger_.warn("the agent ends before its node is drained", {{"error", drained.error()}});
  if (draining.token().stop_requested()) leaves_ = false;
  draining.request_stop();
  co_await draining.join();
}

io::Task<void> Agent::shut_down() {
  if (!cluster_->starts_again()) sd_notify(0, "STOPPING=1");
  co_await node_ledger_.settle();
  const bool with_machine = (client_ || leaves_) && co_await machine_->going_down();
  // PID 1 has no time for a drain, and a machine that restarts is the same server afterwards.
  if (with_machine && std::exchange(leaves_, false)) logger_.info("the machine goes down: this agent does not leave its cluster");
  if (leaves_ && client_ && settings_.drain_deadline) co_await drain_node();
  if (cluster_->server() != nullptr) cluster_->server()->refuse_without_space();
  // The client reports its last states through the servers: it goes first. Its end blocks, so it is waited for elsewhere.
  if (client_) {
    std::optional<client::Client::Leave> leave;
    std::optional<Duration> limit;
    if (!settings_.dev) limit = co_await time_for_host_shutdown(*loop_, settings_.max_kill_timeout);
    if (limit) logger_.info("the host shuts down: its tasks are stopped, and run again at its next start");
    if (stops_tasks_ && !limit) limit = settings_.max_kill_timeout + kLastCalls;
    if (with_machine || limit) leave = client::Client::Leave::kWithMachine;
    auto work = [this, leave, limit] {
      client_->end(leave, limit);
      return true;
    };
    static_cast<void>(co_await io::run_blocking(*loop_, std::move(work)));
  }
  if (leaves_ && cluster_->server() != nullptr) {
    const Result<> left = co_await cluster_->server()->leave();
    if (!left.ok()) logger_.warn("this server has not left its cluster", {{"error", left.error()}});
  }
  co_await http_->stop();
  // Before the wait: the long polls of other agents end only with their connections.
  co_await cluster_->stop();
  // Whoever serves a stream hears after its reader that it is over.
  const MonoTime limit = loop_->now() + kLastCalls;
  while (dispatcher_.busy() && loop_->now() < limit) static_cast<void>(co_await io::sleep_for(*loop_, std::chrono::milliseconds(5), {}));
  if (client_) client_->stop();
}

io::Task<void> Agent::life(int& exit_code) {
  io::Scope scope(*loop_), leases(*loop_);
  Result<> started = co_await cluster_->start();
  if (!started.ok()) {
    fail(started.error());
  } else {
    // A throw-away node takes its tasks with it; any other leaves them to the next agent.
    const auto leave = settings_.dev ? client::Client::Leave::kStopTasks : client::Client::Leave::kKeepTasks;
    if (client_) client_->start(leave, [this](const Error& error) { fail(error); });
    announce();
    metrics_endpoint_->start(scope);
    if (!client_) scope.spawn(forward_logs(scope.token()));
    scope.spawn(cluster_->be_found(scope.token()));
    scope.spawn(advertise_to_consul(*loop_, *network_, logger_, settings_, scope.token()));
    scope.spawn(cluster_->watch_nodes(scope.token()));
    scope.spawn(cluster_->lose_patience([this](const Error& error) { fail(error); }, scope.token()));
    scope.spawn(cluster_->introduce([this] { return client_ ? client_->standing() : ClientRole::Standing(); }, node_changed_, scope.token()));
    if (sd_notify(0, "READY=1") > 0) report(scope);
    scope.spawn(machine_->watch_trial([this] { return client_ ? std::optional(client_->healthy()) : std::nullopt; }, scope.token()));
    leases.spawn(recorder_.run(leases.token()));
    scope.spawn(node_ledger_.run(scope.token()));
    leases.spawn(follow_leases(leases.token()));
    if (client_) leases.spawn(cluster_->watch_edge_link([this] { client_->link_changed(cluster_->pool().link().idle_timeout.ping_interval()); }, leases.token()));
    tend_machine(leases);
    if (!settings_.dev) leases.spawn(serve_console(leases.token()));
    leases.spawn(keep_certificates(leases.token()));
  }
  scope.spawn(watch_failure());
  scope.spawn(io::return_free_memory(*loop_, scope.token()));
  co_await wait_for_the_end();
  leases.request_stop();
  co_await leases.join();
  co_await shut_down();
  failed_.set();
  scope.request_stop();
  co_await scope.join();
  exit_code = cluster_->starts_again() && !stops_tasks_ ? kStartAgain : failing_ ? 1 : 0;
}

void Agent::clean_up() {
  if (!settings_.dev || !settings_.data_dir.starts_with("/tmp/steppe-dev-")) return;
  if (!unmount_below(settings_.data_dir)) return;
  std::error_code ignored;
  std::filesystem::remove_all(settings_.data_dir, ignored);
}

}  // namespace

Result<int> run_agent(Settings settings) {
  signal(SIGPIPE, SIG_IGN);
  if (!settings.dev) STEPPE_TRY_VOID(rescue::recover_if_ordered(make_server_files, rescue::kConsoleDirectory, settings.data_dir));
  STEPPE_TRY(const bool as_granted, enroll_agent(settings));
  if (!as_granted) return kStartAgain;
  STEPPE_TRY(std::unique_ptr<Signals> signals, Signals::block({SIGINT, SIGTERM, SIGHUP, SIGUSR2}));
  STEPPE_TRY(std::unique_ptr<io::EpollLoop> loop, io::EpollLoop::create(kPoolThreads + std::max<size_t>(scheduler_workers(settings.server_config), 2)));
  Agent agent(std::move(settings), std::move(loop), std::move(signals));
  Result<> prepared = agent.prepare();
  if (!prepared.ok()) {
    agent.clean_up();
    return std::move(prepared).error();
  }
  int exit_code = 1;
  io::start_root(agent.loop(), agent.life(exit_code), [&agent] { agent.loop().stop(); });
  agent.loop().run();
  agent.clean_up();
  return exit_code;
}

}  // namespace steppe::agent
