#include "agent/main/client_role.h"

#include <pthread.h>

#include <algorithm>
#include <filesystem>
#include <format>

#include "agent/client/api/node_sampler.h"
#include "agent/client/api/reboot_locks.h"
#include "agent/client/context/tick.h"
#include "agent/client/fingerprint/device_listing.h"
#include "agent/client/floating/floating_addresses.h"
#include "agent/content/node/node_content.h"
#include "agent/fetch/registry/image_puller.h"
#include "agent/client/hardware/hardware_watch.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/main/node_neighbours.h"
#include "agent/main/observed_caller.h"
#include "agent/client/node_logs/node_logs.h"
#include "agent/client/container_tools/container_tools.h"
#include "agent/client/docker_socket/node_containers.h"
#include "agent/main/machine_debug.h"
#include "agent/model/agent_ports.h"
#include "agent/routes/metrics_endpoint.h"
#include "agent/client/identity_endpoint.h"
#include "agent/routes/task_api.h"
#include "agent/client/api/disk_giver.h"
#include "agent/fetch/artifact_fetcher.h"
#include "agent/client/devices/cluster_profiles.h"
#include "agent/client/history_endpoint.h"
#include "agent/client/node_home.h"
#include "agent/client/backups/node_backups.h"
#include "agent/client/standby/standby_orders.h"
#include "agent/client/volumes/volume_host.h"
#include "agent/main/volume_settings.h"
#include "agent/services/proxy/sidecar_command.h"
#include "agent/schema/node.pb.h"
#include "agent/server/keyring/introduction.h"
#include "agent/server/nodes/node_drains.h"
#include "drivers/api/refusing_driver.h"
#include "drivers/devices/local_devices.h"
#include "drivers/exec/exec_driver.h"
#include "drivers/java/java_driver.h"
#include "drivers/mock/mock_driver.h"
#include "drivers/oci/oci_driver.h"
#include "drivers/qemu/qemu_driver.h"
#include "drivers/raw_exec/raw_exec_driver.h"
#include "drivers/sidecar/sidecar_driver.h"
#include "init/base/assert.h"
#include "init/base/text.h"
#include "init/io/scope.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::agent {

namespace {

constexpr size_t kClientPoolThreads = 4;

// One directory may be written in many ways.
std::string real_path(const std::string& path) {
  std::error_code failed;
  const std::string real = std::filesystem::canonical(path, failed);
  return failed ? path : real;
}

// Whether exec tasks would read the host's resolv.conf. A Steppe machine gives it to them in a directory.
bool has_host_etc(const Settings& settings) {
  if (settings.chroot_env.empty()) return settings.exec_plugin.task_root.empty();
  return std::ranges::any_of(settings.chroot_env, [](const auto& entry) {
    return (entry.first == "/etc" && entry.second == "/etc") || entry.second == "/run/resolv.conf.d";
  });
}

void set_collection(const Settings& settings, client::ClientConfig& config) {
  config.gc_max_allocs = static_cast<size_t>(settings.gc_max_allocs);
  config.gc_parallel_destroys = static_cast<size_t>(settings.gc_parallel_destroys);
  config.gc_disk_usage_threshold = settings.gc_disk_usage_threshold;
  config.gc_inode_usage_threshold = settings.gc_inode_usage_threshold;
  config.gc_interval = settings.gc_interval;
}

// Also describes the drivers anew when an extension with programs has come.
auto ask_holders(const Settings& settings, client::CopyHolders& holders) {
  if (!settings.tls.client_authority.empty()) holders.identify_by(settings.tls.certificate, settings.tls.key);
  return std::bind_front(&client::CopyHolders::check_not_failed_over, &holders);
}

std::function<bool(schema::Node&)> network_refresher(const client::NodeConfig& about, const client::ContainerHost& containers, const client::DriverTable& drivers) {
  const std::string extensions = kernel::machine_programs().value_or(kernel::ProgramSources()).extensions;
  return [about, &containers, &drivers, extensions, layers = kernel::program_layers(extensions), without_ipv4 = 0](schema::Node& known) mutable {
    const std::vector<std::string> before = std::exchange(layers, kernel::program_layers(extensions));
    if (layers != before) client::fingerprint_drivers(drivers, io::system_clock().wall(), known);
    const bool moved = client::refresh_network(about, client::MachineView::look_at_network(), known, without_ipv4);
    const bool plugged = client::note_device_files(known);
    const bool rewired = floating::note_subnets(known);
    return containers.note_firewall(known) || rewired || plugged || moved || layers != before;
  };
}

// Tells the client and its volumes where data may lie. `config` has its state and alloc directories.
void place_data(const Settings& settings, const std::string& container_root, client::VolumeSettings& volumes,
                client::ClientConfig& config) {
  volumes.named_dir = container_root + "/volumes";
  volumes.allow_host_paths = settings.docker_plugin.allow_host_paths || settings.podman_plugin.allow_host_paths;
  volumes.own_dirs = {real_path(settings.server_dir), config.state_dir, real_path(config.alloc_dir),
                      real_path(container_root), real_path(volumes.volumes_dir)};

  config.offer_follows_disk = settings.node.disk_free_mb <= 0;
  config.named_volume_dir = volumes.named_dir;
  config.host_path_root = volumes.host_path_root;
  config.disk_health =
      client::DiskHealth::Settings{{config.state_dir, config.alloc_dir, container_root, volumes.volumes_dir}};
}

std::vector<client::DiskPlaces> disk_places(const client::ContainerHost& containers, const client::VolumeSettings& volumes, const client::NodeConfig& about,
                                            const std::string& alloc_dir) {
  std::vector<client::DiskPlaces> places{{"container images", containers.data_root() + "/layers"},
                                         {"cached artifacts", alloc_dir + "/.artifacts"},
                                         {"container volume ", containers.data_root() + "/volumes", 2},
                                         {"host volume ", volumes.volumes_dir, 1},
                                         {"host path /", volumes.host_path_root, 2}};
  for (const auto& [name, volume] : about.host_volumes) {
    if (volumes.host_path_root.empty()) places.push_back({"host volume " + name, volume.path});
  }
  return places;
}

void describe_ports(const Settings& settings, schema::Node& node) {
  client::note_device_files(node);
  (*node.mutable_attributes())["nomad.bridge.hairpin_mode"] = settings.network.hairpin ? "true" : "false";
  if (settings.agent_ports.empty()) return;

  (*node.mutable_attributes())[model::kAgentPortsAttribute] = settings.agent_ports;
  std::string& reserved = *node.mutable_reserved_resources()->mutable_networks()->mutable_reserved_host_ports();
  reserved += (trim(reserved).empty() ? "" : ",") + settings.agent_ports;
}

}  // namespace

Result<> ClientRole::open_drivers(const Settings& settings, const Places& places) {
  executor::HostOptions host;
  host.run_dir = places.run_dir;
  host.program = settings.executor;
  host.log_write_interval = settings.logs.output_wait();
  STEPPE_TRY(host_, executor::Host::open(std::move(host), io::system_clock()));
  std::optional<kernel::ProgramSources> programs = kernel::machine_programs();
  if (programs && !settings.docker_plugin.host_path_root.empty()) programs->host_paths = settings.docker_plugin.host_path_root;
  drivers_.push_back(raw_exec::make_driver(host_, settings.raw_exec_plugin, "raw_exec", programs));
  drivers_.push_back(exec::make_driver(host_, {settings.exec_plugin, settings.chroot_env}));
  drivers::ContainerOptions docker = settings.docker_plugin, podman = settings.podman_plugin;
  if (docker.data_root.empty()) docker.data_root = settings.data_dir + "/containers";
  podman.data_root = docker.data_root;
  drivers_.push_back(oci::make_driver("docker", host_, docker));
  drivers_.push_back(oci::make_driver("podman", host_, std::move(podman)));
  std::string path = "/usr/local/bin:/usr/bin:/bin";
  for (const std::string& entry : settings.environment) {
    if (entry.starts_with("PATH=")) path = entry.substr(5);
  }
  const auto make_exec = [](const std::string& name, const launcher::Isolation& isolation) {
    return exec::make_driver(isolation.host, {isolation.options, isolation.chroot_env, {}, name});
  };
  drivers_.push_back(java::make_driver({host_, settings.java_plugin, settings.chroot_env, make_exec, programs}, path));
  drivers_.push_back(qemu::make_driver({host_, settings.exec_plugin, settings.chroot_env, make_exec, programs}, settings.qemu_plugin, path));
  drivers_.push_back(sidecar::make_driver(raw_exec::make_driver(host_, {.enabled = true}, "connect"), settings.program,
                                          {std::string(proxy::kSidecarCommand), real_path(places.state_dir)}));
  if (settings.dev) drivers_.push_back(mock::make_driver(io::system_clock()));
  for (const auto& driver : drivers_) {
    drivers::Driver* used = driver.get();
    if (!settings.options.allows_driver(driver->name())) {
      refusing_.push_back(drivers::refuse_starts(*driver, "client.options does not allow it"));
      used = refusing_.back().get();
    }
    table_.emplace(driver->name(), used);
  }
  STEPPE_TRY(containers_, client::ContainerHost::open(*loop_, logger_, {std::move(docker), settings.network, settings.data_dir + "/network", settings.program,
                                                                        settings.environment, settings.gc_disk_usage_threshold, settings.gc_interval, has_host_etc(settings)}));
  return {};
}

void ClientRole::open_devices(const Settings& settings, const Places& places, schema::Node& node, endpoint::Caller& servers) {
  devices::HugePages pages = devices::reserve_huge_pages(settings.devices);
  auto& reserved = *node.mutable_reserved_resources()->mutable_memory();
  reserved.set_memory_mb(reserved.memory_mb() + pages.mib);
  devices_ = devices::open_local_devices(*loop_, logger_, settings.devices, {node.name(), places.state_dir, std::move(pages)});
  follow_profiles_ = [this, &servers](std::stop_token stop) {
    const auto registered = [this] { return client_->ready() ? &client_->node() : nullptr; };
    return client::follow_cluster_profiles({*loop_, logger_, servers, *devices_, region_, registered}, std::move(stop));
  };
}

client::docker::NodeContainers* ClientRole::open_docker_sockets(const Settings& settings, const Places& places) {
  const auto find_task = [this](const std::string& alloc_id, const std::string& task) {
    const client::AllocRunner* alloc = client_->find(alloc_id);
    return alloc == nullptr ? nullptr : alloc->task(task);
  };
  const auto recovering = [this] { return client::is_recovering(*client_); };

  using client::docker::NodeContainers;
  docker_sockets_ = std::make_unique<NodeContainers>(
      *loop_, NodeContainers::Settings{settings.docker_plugin, settings.podman_plugin, places.alloc_dir, find_task, recovering});
  return docker_sockets_.get();
}

client::LogKeeper* ClientRole::open_logs(const Settings& settings, const Places& places, endpoint::Caller& servers) {
  logs_ = std::make_unique<client::NodeLogs>(
      client::NodeLogs::Parts{*loop_, io::system_rng(), io::system_clock(), logger_, servers, places.host_logs, settings.logs,
                              node_name_, places.alloc_dir, places.forwarding_dir, services_->catalog_lookup()});
  return logs_.get();
}

void ClientRole::open_link(const Settings& settings, endpoint::Caller& servers) {
  call_ended_ = std::make_unique<io::Event>(*loop_);
  observed_servers_ = std::make_unique<ObservedCaller>(servers, *call_ended_);
  link_ = std::make_unique<client::EndpointLink>(*observed_servers_, *loop_, settings.region);

  link_->introduction = Secret(settings.join.introduction_token);
  if (!settings.join.key.empty()) {
    link_->introduction_by_key = [key = settings.join.key](const schema::Node& node) {
      return server::introduction_by_key(key, node.id(), node.secret_id());
    };
  }
  link_->introduces_itself =
      settings.server && settings.join.introduction.enforcement == server::Introduction::Enforcement::kStrict;
}

void ClientRole::open_downloads(const Settings& settings, const Places& places, endpoint::Caller& servers) {
  const auto identity = [this] { return content::NodeContent::Identity{client_->node().id(), Secret(client_->node().secret_id())}; };
  neighbours_ = std::make_unique<NodeNeighbours>(*loop_, logger_, servers, settings, containers_->image_store(), identity);
  content_ = std::make_unique<content::NodeContent>(
      *loop_, io::system_rng(), logger_, servers, neighbours_->downloads(),
      content::NodeContent::Settings{containers_->data_root() + "/content", settings.region, settings.edge.enabled, identity,
                                     settings.server ? content::files_directory(content::store_directory(settings.data_dir)) : ""});
  containers_->image_puller().use_cluster(*content_, neighbours_->downloads());

  client::ArtifactSettings artifact = settings.artifact;
  artifact.alloc_dir = places.alloc_dir;
  artifact.catalog = services_->catalog_lookup();
  artifact.content = content_.get();
  artifact.shared = &neighbours_->downloads();
  artifacts_ = client::make_artifact_fetcher(*loop_, settings.program, std::move(artifact));
}

client::FloatingAddresses* ClientRole::open_floating_addresses(const Places& places, schema::Node& node,
                                                               endpoint::Caller& servers) {
  floating::note_subnets(node);
  floating_addresses_ = std::make_unique<client::FloatingAddresses>(
      client::FloatingAddresses::Parts{*loop_, logger_, servers, *containers_, real_path(places.state_dir)});
  return floating_addresses_.get();
}

void ClientRole::open_endpoints(const Settings& settings, const Places& places) {
  api_ = std::make_unique<client::ClientApi>(*client_, *loop_);
  sampler_ = std::make_unique<client::NodeSampler>(*client_, logger_, places.state_dir, sampler_options(settings.telemetry, settings.name));
  api_->remote_exec = settings.remote_exec;
  api_->holds_logs = settings.logs.output_wait() > Duration::zero();
  region_ = settings.region;
  machine_debug_ = settings.acl.enabled || settings.machine_debug;
  meta_ = std::make_unique<client::NodeMeta>(*client_);
  backups_ = std::make_unique<client::NodeBackups>(*volumes_, standby_->copies());
  disks_ = std::make_unique<client::DiskGiver>(*client_, server::disk_token);

  const client::UserRules users{settings.options.denied_users, settings.options.checked_drivers};
  container_tools_ = std::make_unique<client::ContainerTools>(
      client::ContainerTools{*client_, *containers_, settings.program, users, settings.remote_exec, settings.gc_interval});
  models_ = std::make_unique<client::ModelEndpoint>(
      *client_, hub::LookupSettings{settings.program, settings.artifact.environment, services_->catalog_lookup()});
}

Result<std::unique_ptr<ClientRole>> ClientRole::create(const Settings& settings, const Places& places, TaskEnvironment environment, log::Logger logger, endpoint::Caller& servers) {
  auto role = std::unique_ptr<ClientRole>(new ClientRole());
  role->logger_ = std::move(logger);
  STEPPE_TRY(role->loop_, io::EpollLoop::create(kClientPoolThreads));
  STEPPE_TRY_VOID(role->open_drivers(settings, places));
  if (!role->host_->limits_missing().empty()) role->logger_.warn("tasks run without resource limits", {{"reason", role->host_->limits_missing()}});

  const client::MachineView machine = client::MachineView::look(places.alloc_dir);
  if (!machine.unguarded.empty()) role->logger_.warn("artifacts are unpacked without a sandbox", {{"reason", machine.unguarded}});
  client::NodeConfig about = settings.node;
  if (role->host_->cgroup_parent() != nullptr) about.cgroup_parent = role->host_->cgroup_parent()->path();
  about.host_volumes = place_host_volumes(settings);
  about.network_modes = role->containers_->network_modes();
  about.container_bridge_address = role->containers_->bridge_address();
  about.own_bridges = {settings.network.bridge_name, settings.docker_plugin.bridge_name};
  STEPPE_TRY_VOID(client::check_node(about, machine));
  auto node = client::fingerprint_node(about, machine, role->table_, io::system_clock().wall());
  role->node_name_ = node->name();
  describe_ports(settings, *node);
  role->open_devices(settings, places, *node, servers);
  model::describe_edge(settings.edge, *node);
  if (const std::string serial = client::serial_number(""); !serial.empty())
    (*node->mutable_attributes())[model::kSerialNumberAttribute] = serial;
  client::ClientConfig config;
  config.devices = role->devices_.get();
  config.state_dir = real_path(places.state_dir);
  config.run = Uuid::random(io::system_rng()).text();
  config.hardware = client::hardware_digest("");
  config.hardware_watch = (role->hardware_watch_ = std::make_unique<client::HardwareWatch>(*role->loop_, "/")).get();
  config.rejoins_unasked = settings.join.discard_alone;
  config.state_reader = {settings.program, {std::string(client::kStateReadCommand)}};
  config.alloc_dir = places.alloc_dir;
  config.region = settings.region;
  config.host_env = std::move(environment.variables);
  config.withheld_env = std::move(environment.withheld);
  config.max_kill_timeout = settings.max_kill_timeout;
  config.reboot_wait = settings.reboot_wait;
  config.boot_id = trim(kernel::read_host_file("/proc/sys/kernel/random/boot_id").value_or(""));
  config.users = {settings.options.denied_users, settings.options.checked_drivers};
  config.templates = settings.templates;
  config.alloc_dir_users = settings.alloc_dir_users;
  config.hold_to_disk = settings.options.hold_to_disk;
  set_collection(settings, config);
  config.containers = role->containers_.get();
  config.floating_addresses = role->open_floating_addresses(places, *node, servers);
  config.docker_sockets = role->open_docker_sockets(settings, places);
  client::ServiceSettings services = settings.services;
  services.state_dir = config.state_dir;
  role->services_ = std::make_unique<client::ServiceHost>(*role->loop_, io::system_rng(), role->logger_, servers, role->containers_.get(), std::move(services));
  config.services = role->services_.get();
  config.logs = role->open_logs(settings, places, servers);
  config.host_volumes = about.host_volumes;
  client::VolumeSettings volumes = volume_settings_of(settings, places.state_dir);
  config.disk_places = disk_places(*role->containers_, volumes, about, places.alloc_dir);
  place_data(settings, role->containers_->data_root(), volumes, config);
  volumes.catalog = role->services_->catalog_lookup();
  role->volumes_ = client::VolumeHost::make(*role->loop_, role->logger_, servers, std::move(volumes), settings.region);
  config.volumes = role->volumes_.get();
  role->standby_ = std::make_unique<client::StandbyOrders>(*role->volumes_);
  config.check_not_failed_over = ask_holders(settings, role->standby_->holders());
  config.refresh_network = network_refresher(about, *role->containers_, role->table_);
  role->open_downloads(settings, places, servers);
  role->open_link(settings, servers);
  role->client_ = std::make_unique<client::Client>(*role->loop_, io::system_rng(), role->logger_, std::move(config), *role->link_, role->table_, *role->artifacts_, std::move(node));
  role->task_api_ = std::make_unique<TaskApi>(servers, *role->link_, *role->loop_, role->logger_, settings.region);
  role->task_api_->node_secret = [client = role->client_.get()] { return Secret(client->node().secret_id()); };
  role->task_api_->acls = settings.acl.enabled;
  role->link_->open_task_api = std::bind_front(&TaskApi::open, role->task_api_.get());
  role->open_endpoints(settings, places);
  return role;
}

ClientRole::ClientRole() = default;
ClientRole::~ClientRole() {
  STEPPE_ASSERT(!thread_.joinable());
  // A call that hangs in a driver may still return before the process has ended.
  if (loop_ == nullptr || !loop_->spare_threads_busy()) return;
  for (auto& driver : drivers_) (void)driver.release();
  for (auto& driver : refusing_) (void)driver.release();
}

void ClientRole::add_methods(endpoint::Dispatcher& dispatcher) {
  client::serve_identity(dispatcher, *client_, region_);
  api_->serve(dispatcher);
  serve_machine_debug(dispatcher, {*loop_, logger_, host_, machine_debug_});
  container_tools_->serve(dispatcher);
  models_->serve(dispatcher);
  services_->add_methods(dispatcher);
  meta_->serve(dispatcher);
  floating_addresses_->serve(dispatcher);
  client::serve_history(dispatcher, *client_);
  disks_->serve(dispatcher);
  volumes_->serve(dispatcher);
  standby_->serve(dispatcher);
  backups_->serve(dispatcher);
  logs_->serve(*client_, dispatcher);
  sampler_->serve(dispatcher);
}

std::shared_ptr<const telemetry::Report> ClientRole::metrics() const { return sampler_->report(); }

io::Task<void> ClientRole::update_metrics(io::Loop& home) const {
  if (!thread_.joinable() || ended_) co_return;
  co_await io::MoveTo{*loop_};
  co_await sampler_->catch_up();
  co_await io::MoveTo{home};
}

io::Task<Result<std::vector<kernel::Fd>>> ClientRole::take_update_locks(io::Loop& home) const {
  if (!thread_.joinable() || ended_) co_return std::vector<kernel::Fd>();

  co_await io::MoveTo{*loop_};
  Result<std::vector<kernel::Fd>> locks = client::take_reboot_locks(*client_);
  co_await io::MoveTo{home};
  co_return locks;
}

images::Neighbours& ClientRole::neighbours() const { return neighbours_->server(); }

void ClientRole::offer_extension(std::string digest, std::string path) const {
  neighbours_->offer_extension(std::move(digest), std::move(path));
}

ClientRole::Standing ClientRole::standing() const {
  const std::lock_guard lock(standing_mutex_);
  Standing now = standing_;
  now.since_heartbeat = loop_->now() - last_heartbeat_;
  return now;
}

bool ClientRole::turned() {
  if (turned_.exchange(false) || ended_.load()) return true;

  loop_->post([this] { turned_ = true; });  // it may only be idle
  return false;
}

void ClientRole::on_servers(std::function<void(std::vector<std::string>)> heard) {
  link_->on_servers = [this, heard = std::move(heard)](std::vector<std::string> servers) {
    {
      const std::lock_guard lock(standing_mutex_);
      standing_.servers = servers;
    }
    heard(std::move(servers));
  };
}

void ClientRole::note_standing() {
  const std::string node_id = client_->refused() ? "" : client_->node().id();
  std::unique_lock lock(standing_mutex_);
  const bool changed = standing_.node_id != node_id || heartbeating_ != client_->heartbeating();

  turned_ = true;
  heartbeating_ = client_->heartbeating();
  last_heartbeat_ = client_->last_heartbeat();
  standing_.node_id = node_id;
  standing_.node_secret = Secret(client_->node().secret_id());
  standing_.registered = client_->ready();
  standing_.waiting = client_->waiting();
  standing_.disk_trouble = client_->disk_trouble();
  standing_.allocs = client_->allocs().size();
  standing_.heartbeat_ttl = client_->heartbeat_ttl();

  lock.unlock();
  if (changed && standing_changed_) standing_changed_();
}

// The standing of a connected node changes with the end of a call to the servers, so it is seldom polled.
io::Task<void> ClientRole::watch_health(std::stop_token stop) {
  using namespace std::chrono_literals;

  for (Duration period = 5ms; !stop.stop_requested();) {
    (void)co_await call_ended_->wait({client::next_tick(loop_->now(), period), stop});
    if (stop.stop_requested()) break;

    note_standing();
    // Until then it hurries: servers may ask who this node is at the first greeting.
    if (!client_->node().id().empty()) period = heartbeating_ ? 5000ms : 200ms;
  }
}

io::Task<void> ClientRole::life(client::Client::Leave leave, std::function<void(const Error&)> failed) {
  io::Scope scope(*loop_);
  scope.spawn(watch_health(scope.token()));
  scope.spawn(sampler_->run(scope.token()));
  scope.spawn(logs_->run(scope.token()));
  scope.spawn(containers_->run(scope.token()));
  scope.spawn(container_tools_->sweep(scope.token()));
  scope.spawn(follow_profiles_(scope.token()));
  scope.spawn(neighbours_->run(scope.token()));
  static constexpr auto kStopLimit = std::chrono::seconds(35);  // a kill_timeout may be 30 s; PID 1 gives the agent 40, and the servers are told after it
  const Result<> ended = co_await client_->run(stop_.get_token(), leave, kStopLimit);
  scope.request_stop();
  co_await scope.join();
  heartbeating_ = false;
  ended_ = true;
  ended_.notify_all();
  if (!ended.ok() && !stop_.stop_requested()) {
    logger_.error("the client ended", {{"error", ended.error()}});
    failed(ended.error());
  }
}

void ClientRole::start(client::Client::Leave leave, std::function<void(const Error&)> failed) {
  thread_ = std::thread([this, leave, failed = std::move(failed)]() mutable {
    pthread_setname_np(pthread_self(), "steppe-client");
    io::start_root(*loop_, life(leave, std::move(failed)), [] {});
    loop_->run();
  });
}

void ClientRole::end(std::optional<client::Client::Leave> leave, std::optional<Duration> limit) {
  if (!thread_.joinable()) return;
  loop_->post([this, leave, limit] {
    if (leave) client_->leave_as(*leave, limit);
    stop_.request_stop();
  });
  ended_.wait(false);
}

void ClientRole::stop() {
  if (!thread_.joinable()) return;
  loop_->stop();
  thread_.join();
}

}  // namespace steppe::agent
