#include "agent/client/containers/container_host.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <format>

#include "agent/client/containers/default_hostname.h"
#include "agent/client/containers/image_archive.h"
#include "agent/client/containers/network_specs.h"
#include "agent/client/containers/port_conflicts.h"
#include "agent/client/context/task_group.h"
#include "agent/client/network/cni.h"
#include "agent/client/network/networks.h"
#include "agent/client/network/port_guard.h"
#include "agent/fetch/registry/image_puller.h"
#include "agent/model/groups/name_servers.h"
#include "agent/model/groups/private_ports.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/io/scope.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::client {
namespace {

using Network = drivers::ContainerConfig::Network;

Result<kernel::IpPrefix> subnet_of(const std::string& text, uint8_t size, std::string_view key) {
  auto prefix = kernel::IpPrefix::parse(text);
  if (text.empty()) return kernel::IpPrefix();
  if (prefix.ok() && prefix->address.size == size && prefix->length <= size * 8 - 2) return prefix;
  return {Code::kInvalid,
          std::format("{}: \"{}\" is no IPv{} subnet with room for a task", key, text, size == 4 ? 4 : 6)};
}

Result<network::Networks::Settings> network_settings(const ContainerHost::Settings& from) {
  network::Networks::Settings out{
      .directory = from.network_dir,
      .group_bridge = {.name = from.network.bridge_name, .hairpin = from.network.hairpin, .routable = true},
      .container_bridge = {.name = from.options.bridge_name, .hairpin = true},
      .cni_path = from.network.cni_path};
  for (const std::string& name : {out.group_bridge.name, out.container_bridge.name}) {
    if (name.empty() || name.size() > 15 || name.find_first_of("/: \t\n") != std::string::npos) {
      return {Code::kInvalid,
              std::format("\"{}\" cannot name a bridge: 1 to 15 characters, without '/', ':' and spaces", name)};
    }
  }
  STEPPE_TRY(out.group_bridge.ipv4, subnet_of(from.network.subnet, 4, "bridge_network_subnet"));
  STEPPE_TRY(out.group_bridge.ipv6, subnet_of(from.network.subnet_ipv6, 16, "bridge_network_subnet_ipv6"));
  STEPPE_TRY(out.container_bridge.ipv4, subnet_of(from.options.bridge_subnet, 4, "bridge_subnet"));
  STEPPE_TRY(out.container_bridge.ipv6, subnet_of(from.options.bridge_subnet_ipv6, 16, "bridge_subnet_ipv6"));
  if (from.options.bridge_subnet.empty()) {
    // Without one, the first container that needs it says so.
    out.container_bridge.ipv4 = or_default(network::choose_subnet(out.container_bridge.name, out.group_bridge.ipv4));
  }
  return out;
}

// systemd-resolved's stub on 127.0.0.53 is out of a namespace's reach, and its second file has the real servers. Blocks.
DnsSettings host_dns(bool own_namespace, bool ipv6, const NodeNameServer& node = {}) {
  DnsSettings out;
  for (const char* path : {"/run/systemd/resolve/resolv.conf", "/etc/resolv.conf"}) {
    DnsSettings found = parse_resolv_conf(kernel::read_host_file(path).value_or(""));
    if (own_namespace) keep_reachable_servers(found, ipv6);
    if (!found.servers.empty() || out.servers.empty()) out = std::move(found);
  }

  // musl asks all servers at once and believes the first answer, and the host's deny the names of services.
  if (!node.address.empty() && (node.obstacle.empty() || out.servers.empty())) out.servers = {node.address};

  // As in Docker, a peer's name must be asked for before the host's search domains are added to it.
  if (node.knows_peers) {
    std::erase_if(out.options, [](const std::string& option) { return option.starts_with("ndots:"); });
    out.options.emplace_back("ndots:0");
  }
  return out;
}

void report_obstacle(const NodeNetworks::Request& request, const NodeNameServer& node, const DnsSettings& wanted) {
  if (node.obstacle.empty() || !wanted.servers.empty()) return;
  request.emit_event("The task uses the host's name servers, and cannot resolve services. " + node.obstacle);
}

// musl would ask the listed servers too, and they deny the names of peers.
void leave_to_node(const network::Attachment* attachment, const NodeNameServer& node, DnsSettings& wanted) {
  if (attachment == nullptr || attachment->spec.member.name_servers.empty() || wanted.servers.empty() ||
      wanted.servers.front() != model::kDockerNameServer)
    return;

  if (!node.address.empty() && node.obstacle.empty()) wanted.servers = {node.address};
  else wanted.servers = attachment->spec.member.name_servers;
}

DnsSettings group_dns(const NodeNetworks::Request& request) {
  const schema::NetworkResource* block = group_network_block(*request.alloc);
  DnsSettings out;
  if (block == nullptr) return out;
  for (const std::string& text : block->dns().servers()) out.servers.push_back(request.env.replace(text));
  for (const std::string& text : block->dns().searches()) out.searches.push_back(request.env.replace(text));
  for (const std::string& text : block->dns().options()) out.options.push_back(request.env.replace(text));
  return out;
}

std::string group_hostname(const NodeNetworks::Request& request) {
  const schema::NetworkResource* block = group_network_block(*request.alloc);
  return block == nullptr ? "" : request.env.replace(block->hostname());
}

bool mounts_own_resolv_conf(const NodeNetworks::Request& request) {
  const auto& tasks = group_of(*request.alloc)->tasks();
  const auto task = std::ranges::find(tasks, request.task, &schema::Task::name);
  if (task == tasks.end() || task->config().contains("task_root")) return true;
  return std::ranges::any_of(task->volume_mounts(), [](const schema::VolumeMount& mount) {
    return mount.destination() == "/etc" || mount.destination() == "/etc/" || mount.destination() == "/etc/resolv.conf";
  });
}

std::vector<std::string> addresses_of(const network::Attachment* attachment) {
  std::vector<std::string> out;
  if (attachment != nullptr && attachment->ipv4.size != 0) out.push_back(attachment->ipv4.text());
  if (attachment != nullptr && attachment->ipv6.size != 0) out.push_back(attachment->ipv6.text());
  return out;
}

}  // namespace

ContainerHost::ContainerHost(io::Loop& loop, log::Logger logger, Settings settings)
    : loop_(loop),
      logger_(std::move(logger)),
      settings_(std::move(settings)),
      store_(std::make_unique<registry::ImageStore>(settings_.options.data_root)),
      puller_(std::make_unique<registry::ImagePuller>(
          loop, *store_,
          registry::ImagePuller::Settings{settings_.options, settings_.program, settings_.environment})) {}

ContainerHost::~ContainerHost() = default;

Result<std::unique_ptr<ContainerHost>> ContainerHost::open(io::Loop& loop, log::Logger logger, Settings settings) {
  STEPPE_TRY(network::Networks::Settings networks, network_settings(settings));
  std::vector<std::string> problems;
  networks.cni_configs = network::read_cni_configs(settings.network.cni_config_dir, problems);
  for (const std::string& problem : problems) logger.warn("a CNI configuration is left out", {{"error", problem}});
  auto host = std::unique_ptr<ContainerHost>(new ContainerHost(loop, logger, std::move(settings)));
  if (::geteuid() == 0) {
    host->modes_ = {"bridge"};
    for (const auto& [name, config] : networks.cni_configs) host->modes_.push_back("cni/" + name);
  }
  const kernel::IpPrefix& subnet = networks.container_bridge.ipv4;
  if (subnet.address.size != 0) host->gateway_ = network::address_in(subnet, 1).text();
  for (const kernel::IpPrefix& own : {networks.group_bridge.ipv4, subnet}) {
    if (own.address.size != 0) host->subnets_.push_back(own);
  }
  host->networks_ = std::make_unique<network::Networks>(loop, std::move(logger), std::move(networks));
  return host;
}

io::Task<Result<>> ContainerHost::attach_group(const schema::Allocation& alloc) {
  STEPPE_CO_TRY_VOID(co_await guard_ports(alloc));
  std::optional<network::Spec> spec = group_network_spec(alloc, settings_.network.any_address);
  if (!spec) co_return Result<>();

  const auto& coverable = settings_.network.coverable_ports;
  if (coverable && networks_->find(spec->id) == nullptr)
    STEPPE_CO_TRY_VOID(co_await require_free_group_ports(loop_, spec->ports, *coverable));
  co_return co_await networks_->attach(*std::move(spec));
}

std::vector<ContainerHost::BridgeInfo> ContainerHost::bridges() const {
  std::vector<BridgeInfo> out;
  for (const network::BridgeSettings& bridge : networks_->bridges())
    out.push_back({network::address_in(bridge.ipv4, 1).text(), bridge.ipv4});
  return out;
}

std::vector<const network::Attachment*> ContainerHost::attachments() const { return networks_->attachments(); }

io::Task<Result<>> ContainerHost::redirect(std::string address, uint16_t port, uint16_t to) {
  STEPPE_CO_TRY(const kernel::IpAddress host, kernel::IpAddress::parse(address));
  co_return co_await networks_->redirect({host, port, to});
}

NodeNetworks::Addresses ContainerHost::addresses(const std::string& alloc_id, const std::string& task) const {
  const network::Attachment* found = task.empty() ? nullptr : networks_->find(container_network_id(alloc_id, task));
  if (found == nullptr) found = networks_->find(alloc_id);
  if (found == nullptr) return {};

  // An owner who routes to the groups' bridge gives each node a subnet of its own.
  const network::Spec& spec = found->spec;
  const bool is_routed =
      spec.mode == network::Mode::kCni || (spec.mode == network::Mode::kGroupBridge && !spec.member.closed() &&
                                           settings_.network.subnet != NetworkSettings().subnet);
  return {std::string(network::kInterface), found->ipv4.size == 0 ? "" : found->ipv4.text(),
          found->ipv6.size == 0 ? "" : found->ipv6.text(), found->ipv4.size != 0 && !is_routed};
}

bool ContainerHost::has_group_network(const schema::Allocation& alloc) const {
  return networks_->find(alloc.id()) != nullptr || !group_network_spec(alloc, settings_.network.any_address);
}

bool ContainerHost::note_firewall(schema::Node& node) const {
  const auto note = [&attributes = *node.mutable_attributes()](const std::string& name, const std::string& text) {
    return text.empty() ? attributes.erase(name) != 0 : std::exchange(attributes[name], text) != text;
  };
  const bool has_new_fault = note(model::kPortGuardFaultAttribute, networks_->guard().fault());
  return note("unique.firewall.blocked", networks_->obstacles()) || has_new_fault;
}

io::Task<NodeNameServer> ContainerHost::own_name_server(std::string network_id) {
  NodeNameServer out;
  if (!name_server) co_return out;

  const auto why_none = [this] {
    const std::string fault = name_server_fault ? name_server_fault() : "";
    return fault.empty() ? "" : "The node's DNS process does not run: " + fault;
  };
  const network::Attachment* attachment = networks_->find(network_id);
  if (attachment == nullptr) {
    out.address = co_await name_server("");
    if (out.address.empty()) out.obstacle = why_none();
    co_return out;
  }

  const network::Mode mode = attachment->spec.mode;
  out.knows_peers = attachment->spec.member.closed();
  for (const BridgeInfo& bridge : bridges()) {
    if (!bridge.subnet.contains(attachment->ipv4)) continue;
    out.address = co_await name_server(bridge.gateway);
    if (out.address.empty()) out.obstacle = why_none();
    else out.obstacle = co_await networks_->dns_obstacle(mode);
    break;
  }
  co_return out;
}

io::Task<void> ContainerHost::report_covered_listeners(const NodeNetworks::Request& request) {
  const network::Attachment* group = networks_->find(request.alloc->id());
  if (group == nullptr || group->spec.mode != network::Mode::kGroupBridge) co_return;

  const std::vector<std::string> listeners = co_await covered_listeners(loop_, group->spec.ports);
  if (listeners.empty()) co_return;
  request.emit_event("The group's port maps take the connections of " + join(listeners, ", "));
}

Result<kernel::Fd> ContainerHost::network_namespace(const std::string& id) const {
  const network::Attachment* attachment = networks_->find(id);
  if (attachment == nullptr) return {Code::kUnavailable, "the task's network namespace is gone"};
  return attachment->space.duplicate();
}

// A task's own network_mode wins over its group's network.
io::Task<Result<std::string>> ContainerHost::join_network(const NodeNetworks::Request& request,
                                                          drivers::Container& container) {
  const drivers::ContainerConfig& config = *container.config;
  const std::string& alloc_id = request.alloc->id();
  const bool grouped = networks_->find(alloc_id) != nullptr;
  // Jobs on any network use the bridge's address to reach the host.
  if (const Result<> raised = co_await networks_->raise_container_bridge(); !raised.ok()) {
    logger_.debug("the container bridge is not up", {{"error", raised.error()}});
  }
  if (config.network == Network::kHost) co_return std::string();
  if (config.network == Network::kDefault && grouped) co_return alloc_id;
  if (config.network == Network::kTask) {
    std::string_view task = config.network_of;
    if (task.ends_with("-" + alloc_id)) task.remove_suffix(alloc_id.size() + 1);
    if (std::string id = container_network_id(alloc_id, task); networks_->find(id) != nullptr) co_return id;
    if (grouped) co_return alloc_id;
    co_return Error(
        Code::kUnavailable,
        std::format("network_mode: no task \"{}\" of this group has started with a network of its own", task));
  }
  STEPPE_CO_TRY(const network::Spec spec, container_network_spec(*request.alloc, request.task, config));
  if (const Result<> free = co_await require_free_ports(loop_, spec.ports); !free.ok()) {
    // A program may have taken the port between two attempts of the task.
    STEPPE_CO_TRY_VOID(co_await networks_->suspend_ports(spec.id));
    co_return free.error();
  }

  container.host_ports.clear();
  for (const network::PortMap& port : spec.ports) {
    container.host_ports.push_back({port.host.size == 0 ? "" : port.host.text(), port.port});
  }
  STEPPE_CO_TRY_VOID(co_await networks_->attach(spec));
  co_return spec.id;
}

io::Task<Result<>> ContainerHost::add_names(const NodeNetworks::Request& request,
                                            const drivers::ContainerConfig& config, Joined& prepared) {
  const bool own = !prepared.network_id.empty();
  const std::vector<std::string> addresses = addresses_of(networks_->find(prepared.network_id));
  drivers::Container& container = *prepared.container;
  container.hostname = config.hostname;
  if (container.hostname.empty() && prepared.network_id == request.alloc->id())
    container.hostname = group_hostname(request);
  if (container.hostname.empty() && own && !config.host_uts) container.hostname = default_hostname(prepared.network_id);
  DnsSettings wanted = group_dns(request);
  if (!config.dns_servers.empty()) wanted.servers = config.dns_servers;
  if (!config.dns_searches.empty()) wanted.searches = config.dns_searches;
  if (!config.dns_options.empty()) wanted.options = config.dns_options;
  const NodeNameServer node = co_await own_name_server(prepared.network_id);
  leave_to_node(networks_->find(prepared.network_id), node, wanted);
  report_obstacle(request, node, wanted);
  const bool has_servers = co_await io::run_blocking(loop_, [&] {
    if (container.hostname.empty())
      container.hostname = trim(kernel::read_host_file("/proc/sys/kernel/hostname").value_or(""));
    if (!own) container.hosts = kernel::read_host_file("/etc/hosts", Bytes::mib(16)).value_or("");
    const DnsSettings host = host_dns(own, !addresses.empty() && addresses.back().contains(':'), node);
    container.resolv_conf = resolv_conf_text(host, wanted);
    return !host.servers.empty() || !wanted.servers.empty();
  });
  if (container.hosts.empty())
    container.hosts = own_hosts_text(container.hostname, own ? addresses : std::vector<std::string>{"127.0.1.1"});
  if (!container.hosts.ends_with('\n')) container.hosts += '\n';
  container.hosts += extra_hosts_text(config.extra_hosts, gateway_);
  if (!has_servers && !addresses.empty())
    request.emit_event("The node has no DNS server that a container can reach: set dns_servers");
  co_return Result<>();
}

void ContainerHost::resolve_by(resolver::CatalogLookup catalog) { puller_->resolve_by(std::move(catalog)); }

io::Task<Result<NodeImages::Image>> ContainerHost::pull(const NodeImages::Request& request, std::stop_token stop) {
  registry::ImagePuller::Request wanted{request.config,    request.namespace_name, request.alloc_id, request.task, {},
                                        request.emit_event};
  wanted.pinned_digest = request.pinned_digest;
  wanted.on_progress = request.on_progress;
  if (!request.config.load.empty()) {
    STEPPE_CO_TRY(const kernel::Beneath task_dir,
                  kernel::Beneath::at(request.task_dir, kernel::Beneath::Links::kFollow));
    STEPPE_CO_TRY(wanted.archive, task_dir.open_file("local/" + request.config.load).wrap("load"));
  } else if (!request.config.archive.empty()) {
    auto open_archive = [&] {
      return open_image_archive(settings_.options, request.task_dir, request.config.archive).wrap("image");
    };
    STEPPE_CO_TRY(wanted.archive, co_await io::run_blocking(loop_, open_archive));
  }

  Result<registry::Image> image = co_await puller_->pull(wanted, std::move(stop));
  // The task's next attempt may then find room.
  if (!image.ok() && image.error().code() == Code::kExhausted) co_await collect_images(0);
  if (!image.ok()) co_return image.error();

  Image out{.process = std::move(image->process)};
  for (const registry::Layer& layer : image->layers) out.layers.push_back(store_->layer_path(layer.diff_id));
  co_return out;
}

io::Task<Result<NodeNetworks::Joined>> ContainerHost::join_container(const NodeNetworks::Request& request,
                                                                     drivers::Container container) {
  const std::shared_ptr<const drivers::ContainerConfig> config = container.config;
  Joined out{.container = std::move(container)};
  STEPPE_CO_TRY(out.network_id, co_await join_network(request, *out.container));
  STEPPE_CO_TRY_VOID(co_await map_image_port(request, out.container->process.exposed_ports));
  STEPPE_CO_TRY_VOID(co_await add_names(request, *config, out));
  co_await report_covered_listeners(request);
  co_return out;
}

io::Task<Result<NodeNetworks::Joined>> ContainerHost::join_process(const NodeNetworks::Request& request,
                                                                   drivers::Capabilities driver) {
  const network::Attachment* attachment = networks_->find(request.alloc->id());
  Joined out;
  if (attachment != nullptr && driver.network_namespace) out.network_id = request.alloc->id();
  if (!group_hostname(request).empty()) request.emit_event("The network's hostname applies to containers only");
  const DnsSettings wanted = group_dns(request);
  if (!driver.mounts && !wanted.empty())
    request.emit_event("The network's dns block does not apply: this driver uses the host's files");
  const bool own = !addresses_of(attachment).empty(), ipv6 = own && attachment->ipv6.size != 0;
  NodeNameServer node = co_await own_name_server(out.network_id);
  co_await report_covered_listeners(request);
  if (!settings_.exec_has_host_etc || mounts_own_resolv_conf(request)) node = {};
  if (driver.mounts) report_obstacle(request, node, wanted);
  if (!driver.mounts || (wanted.empty() && !own && node.address.empty())) co_return out;

  STEPPE_CO_TRY_VOID(co_await io::run_blocking(loop_, [&]() -> Result<> {
    // Nothing can be mounted where the host's /etc has no entry.
    if (struct stat st; ::lstat("/etc/resolv.conf", &st) != 0) node = {};
    const DnsSettings host = host_dns(own, ipv6, node);
    // The task has the host's file already, and that follows the host's changes.
    if (wanted.empty() && host.servers == host_dns(false, ipv6).servers) return {};
    out.own_resolv_conf = true;
    STEPPE_TRY(const kernel::Beneath task_dir, kernel::Beneath::at(request.task_dir));
    return task_dir.write(kResolvConfPath, as_bytes(resolv_conf_text(host, wanted)), 0644);
  }));
  co_return out;
}

io::Task<void> ContainerHost::release_images_of(std::function<bool(std::string_view)> over) {
  const Result<> released = co_await io::run_blocking(loop_, [&] { return store_->release(over); });
  if (!released.ok()) logger_.warn("an image is still noted as in use", {{"error", released.error()}});
}

io::Task<void> ContainerHost::release_networks(std::string alloc_id) {
  const bool had_any = networks_->owners().contains(alloc_id);
  co_await networks_->release(alloc_id);
  if (had_any && on_release) on_release();
}

io::Task<void> ContainerHost::release_images(std::string alloc_id) {
  co_await release_images_of([&](std::string_view id) { return id == alloc_id; });
}

io::Task<void> ContainerHost::keep_ways_back(std::map<std::string, std::string> allocs) {
  const Result<> kept =
      co_await io::run_blocking(loop_, [&, now = loop_.wall()] { return store_->keep_ways_back(allocs, now); });
  if (!kept.ok()) logger_.warn("the images of earlier versions may be collected", {{"error", kept.error()}});
}

io::Task<void> ContainerHost::release_all_but(std::set<std::string, std::less<>> known) {
  for (const std::string& owner : networks_->owners()) {
    if (!known.contains(owner)) co_await release_networks(owner);
  }
  co_await release_images_of([&](std::string_view id) { return !known.contains(id); });
}

io::Task<void> ContainerHost::collect_images(double threshold) {
  if (!settings_.options.collect_images) co_return;
  const WallTime before{loop_.wall().unix_ns - settings_.options.image_delay.count()};
  const auto removed = co_await io::run_blocking(loop_, [&] { return store_->collect(threshold, before); });
  if (!removed.ok()) logger_.warn("images were not collected", {{"error", removed.error()}});
  for (const std::string& name : or_default(removed))
    logger_.info("removed an unused image: the disk is short", {{"image", name}});
}

io::Task<void> ContainerHost::run(std::stop_token stop) {
  io::Scope scope(loop_);
  scope.spawn(networks_->maintain(stop));
  for (;;) {
    const Result<> slept = co_await io::sleep_for(loop_, settings_.gc_interval, stop);
    if (!slept.ok()) break;
    co_await collect_images(settings_.gc_threshold);
  }
  co_await scope.join();
}

}  // namespace steppe::client
