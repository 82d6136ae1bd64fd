#include "agent/client/volumes/csi_plugins.h"

#include <fcntl.h>
#include <sys/mount.h>

#include <algorithm>
#include <cerrno>
#include <format>
#include <ranges>

#include "agent/client/context/task_group.h"
#include "agent/client/volumes/host_tools.h"
#include "agent/lib/grpc/call.h"
#include "agent/volumes/access.h"
#include "agent/volumes/csi_messages.h"
#include "agent/volumes/rows.h"
#include "init/base/text.h"
#include "init/io/backoff.h"
#include "init/io/path_file.h"
#include "init/io/posix_net.h"

namespace steppe::client {
namespace {

using namespace std::chrono_literals;

constexpr Duration kCsiCallLimit = 2min, kCsiProbeLimit = 10s, kProbePeriod = 10s;
constexpr Duration kFirstProbePause = 50ms, kLongestProbePause = 2s, kUsualHealthTimeout = 30s;
constexpr Duration kReportAgain = 1min;  // the servers may have been restored from a snapshot
constexpr Duration kReportRetry = 1s, kReportLimit = 30s;
constexpr io::Backoff::Steps kCsiCallBackoff{250ms, 4s};
constexpr int kMostCsiTries = 6;

// The "Recovery Behavior" of the CSI specification, whose calls are all idempotent. ABORTED says that an operation on
// the volume is pending, but for a list that its token is bad. A volume that was just created or attached may be
// NOT_FOUND or FAILED_PRECONDITION for a moment. Probes have a rhythm of their own.
bool is_retryable(std::string_view method, const Error& error) {
  if (method.starts_with("Identity/") || method.starts_with("Controller/List")) return false;

  const Code code = error.code();
  if (code == Code::kUnavailable || code == Code::kTimeout || code == Code::kExhausted) return true;
  const bool mounts = method.ends_with("PublishVolume") || method.ends_with("StageVolume");
  return mounts && (code == Code::kNotFound || code == Code::kIo);
}

const schema::Task& plugin_task(const TaskPlugins::Request& request) {
  return group_of(*request.alloc)->tasks(request.task);
}

// Short: the path of a socket has at most 107 bytes, and a plugin without a root of its own binds the whole of it.
std::string socket_directory(const TaskPlugins::Request& request) {
  return std::format("run/{}.{}", request.alloc->id().substr(0, 8), request.task);
}

// What a plugin mounts there has to reach the host. The directory becomes a mount that has no peers but the plugins'.
Result<> share_mounts(const kernel::Beneath& tree) {
  const std::string path = tree.name() + "/mounts";
  const auto change = [&](const char* source, unsigned long flags) {
    return ::mount(source, path.c_str(), nullptr, flags, nullptr) == 0;
  };
  const bool own =
      is_mount_point(tree, "mounts") || (change(path.c_str(), MS_BIND | MS_REC) && change(nullptr, MS_PRIVATE));
  if (own && change(nullptr, MS_SHARED)) return {};
  return Error::from_errno(errno, "share " + path);
}

}  // namespace

CsiPlugins::CsiPlugins(NodeLink& node)
    : node_(node), network_(io::make_posix_network(node.loop)), changed_(node.loop) {}

std::string CsiPlugins::endpoint(const Request& request) const {
  const std::string& inside = plugin_task(request).csi_plugin_config().mount_dir();
  return std::format("unix://{}/csi.sock",
                     request.isolated ? inside : node_.settings.csi_dir + "/" + socket_directory(request));
}

// On the loop: two plugins that start together must not both share the directory.
Result<std::vector<drivers::Mount>> CsiPlugins::prepare(const Request& request) {
  const schema::TaskCSIPluginConfig& config = plugin_task(request).csi_plugin_config();
  STEPPE_TRY_VOID(volumes::check_name("csi_plugin id", config.id()));

  const std::string sockets = socket_directory(request), staging = "mounts/" + config.id();
  STEPPE_TRY(const kernel::Beneath tree, private_directory(node_.settings.csi_dir));
  STEPPE_TRY_VOID(tree.make_directories(sockets, 0700));
  STEPPE_TRY_VOID(tree.remove_tree(sockets + "/csi.sock"));
  STEPPE_TRY_VOID(tree.make_directories(staging, 0700));

  std::vector<drivers::Mount> mounts;
  if (!request.isolated) return mounts;
  STEPPE_TRY(kernel::Fd directory, tree.open_directory(sockets));
  mounts.push_back({.source = std::move(directory), .destination = config.mount_dir(), .adopt = true});
  if (config.type() == volumes::kController) return mounts;

  STEPPE_TRY_VOID(share_mounts(tree));
  STEPPE_TRY(directory, tree.open_directory(staging));
  mounts.push_back({.source = std::move(directory),
                    .destination = config.stage_publish_base_dir(),
                    .propagation = drivers::Mount::Propagation::kBoth});
  return mounts;
}

io::Task<Result<std::string>> CsiPlugins::call(Plugin plugin, std::string method, std::string request,
                                               io::Deadline deadline) {
  const std::string what = std::format("CSI plugin {}: {}", plugin.id, method.substr(method.find('/') + 1));
  deadline.at = std::min(deadline.at, node_.loop.now() + kCsiCallLimit);
  STEPPE_CO_TRY(const kernel::Beneath tree, kernel::Beneath::at(node_.settings.csi_dir));

  io::Backoff backoff(node_.loop, node_.client->context.rng, kCsiCallBackoff);
  while (true) {
    // By descriptor: the plugin writes to the directory, and a link there could name any socket of the host.
    const Result<kernel::Fd> socket = tree.open(plugin.socket, O_PATH);
    if (!socket.ok()) co_return Error(Code::kUnavailable, what + ": the task has made no csi.sock in its mount_dir");
    const auto stream =
        co_await network_->connect({.unix_path = std::format("/proc/self/fd/{}", socket->get())}, deadline);
    if (!stream.ok()) co_return Error(Code::kUnavailable, what + ": nothing listens on its socket");

    Result<std::string> reply = co_await grpc::call_unary(**stream, {"/csi.v1." + method}, request, deadline);
    if (reply.ok()) co_return reply;
    if (reply.error().code() == Code::kTimeout && node_.loop.now() >= deadline.at)
      co_return Error(Code::kTimeout, what + ": no answer in time");

    const MonoTime next = node_.loop.now() + backoff.next();
    if (!is_retryable(method, reply.error()) || backoff.failures() == kMostCsiTries || next >= deadline.at)
      co_return std::move(reply).wrap(what);
    STEPPE_CO_TRY_VOID(co_await io::sleep_until(node_.loop, next, deadline.stop));
  }
}

io::Task<Result<>> CsiPlugins::call(const Plugin& plugin, std::string method, const endpoint::Message& request,
                                    endpoint::Message& reply, io::Deadline deadline) {
  STEPPE_CO_TRY(const std::string bytes, co_await call(plugin, method, request.SerializeAsString(), deadline));
  if (reply.ParseFromString(bytes)) co_return Result<>();
  co_return Error(Code::kIo, std::format("CSI plugin {}: its answer to {} does not decode", plugin.id, method));
}

io::Task<Result<>> CsiPlugins::probe(Plugin plugin, std::stop_token stop) {
  const csi::Empty nothing;
  csi::ProbeReply reply;
  STEPPE_CO_TRY_VOID(
      co_await call(plugin, "Identity/Probe", nothing, reply, io::Deadline::in(node_.loop, kCsiProbeLimit, stop)));
  if (!reply.has_ready() || reply.ready().value() != 0) co_return Result<>();
  co_return Error(Code::kUnavailable, std::format("CSI plugin {} says that it is not ready", plugin.id));
}

io::Task<Result<>> CsiPlugins::interview(Plugin& plugin, std::stop_token stop) {
  const io::Deadline deadline = io::Deadline::in(node_.loop, kCsiProbeLimit, stop);
  const csi::Empty nothing;
  csi::PluginInfo info;
  csi::Capabilities of_plugin, of_role;
  STEPPE_CO_TRY_VOID(co_await call(plugin, "Identity/GetPluginInfo", nothing, info, deadline));
  STEPPE_CO_TRY_VOID(co_await call(plugin, "Identity/GetPluginCapabilities", nothing, of_plugin, deadline));
  for (auto* role : {&plugin.controller, &plugin.node}) {
    if (!*role) continue;
    schema::CSIPluginInstance& instance = **role;
    instance.set_provider(info.name());
    instance.set_provider_version(info.vendor_version());
    volumes::set_plugin_capabilities(of_plugin, instance);
    if (role == &plugin.controller) {
      STEPPE_CO_TRY_VOID(co_await call(plugin, "Controller/ControllerGetCapabilities", nothing, of_role, deadline));
      *instance.mutable_controller_info() = volumes::controller_info(of_role);
      continue;
    }
    csi::NodeInfo node;
    STEPPE_CO_TRY_VOID(co_await call(plugin, "Node/NodeGetInfo", nothing, node, deadline));
    STEPPE_CO_TRY_VOID(co_await call(plugin, "Node/NodeGetCapabilities", nothing, of_role, deadline));
    if (node.node_id().empty()) co_return Error(Code::kIo, std::format("CSI plugin {} names no node id", plugin.id));
    *instance.mutable_node_info() = volumes::node_info(node, of_role);
  }
  co_return Result<>();
}

void CsiPlugins::set_health(Plugin& plugin, const Result<>& health) {
  bool news = false;
  for (auto* role : {&plugin.controller, &plugin.node}) {
    if (!*role || ((*role)->update_time() != 0 && (*role)->healthy() == health.ok())) continue;
    (*role)->set_healthy(health.ok());
    (*role)->set_health_description(health.ok() ? "healthy" : to_utf8(health.error().message()));
    (*role)->set_update_time(node_.loop.wall().unix_ns);
    news = true;
  }
  if (!news) return;
  changed_.set();
  node_.client->refresh_node();
}

io::Task<Result<>> CsiPlugins::supervise(TaskPlugins::Request request, std::stop_token stop) {
  const schema::TaskCSIPluginConfig& config = plugin_task(request).csi_plugin_config();
  Plugin plugin{config.id(), socket_directory(request) + "/csi.sock",
                request.isolated ? config.stage_publish_base_dir() : node_.settings.csi_dir + "/mounts/" + config.id()};
  schema::CSIPluginInstance instance;
  instance.set_plugin_id(config.id());
  instance.set_alloc_id(request.alloc->id());
  if (config.type() != volumes::kNodePlugin) plugin.controller.emplace(instance).mutable_controller_info();
  if (config.type() != volumes::kController) plugin.node.emplace(instance).mutable_node_info();
  const Duration patience = config.health_timeout() > 0 ? Duration(config.health_timeout()) : kUsualHealthTimeout;
  const MonoTime give_up = node_.loop.now() + patience;
  io::Backoff backoff(node_.loop, node_.client->context.rng, {kFirstProbePause, kLongestProbePause});
  while (true) {
    Result<> health = co_await probe(plugin, stop);
    if (health.ok()) health = co_await interview(plugin, stop);
    if (health.ok()) break;
    if (node_.loop.now() >= give_up)
      co_return health.error().wrap(
          std::format("not healthy within its health_timeout of {}", format_duration(patience)));
    STEPPE_CO_TRY_VOID(co_await backoff.wait(stop));
  }
  const auto entry = plugins_.insert(plugins_.end(), plugin);
  Result<> health;
  for (bool told_healthy = false; !stop.stop_requested(); health = co_await probe(plugin, stop)) {
    if (std::exchange(told_healthy, health.ok()) != health.ok())
      request.emit_event(health.ok() ? std::format("CSI plugin {} is healthy", plugin.id) : health.error().message());
    set_health(*entry, health);
    if (!(co_await io::sleep_for(node_.loop, health.ok() ? kProbePeriod : kLongestProbePause, stop)).ok()) break;
  }
  plugins_.erase(entry);
  changed_.set();
  node_.client->refresh_node();
  co_return Result<>();
}

Result<CsiPlugins::Plugin> CsiPlugins::find(std::string_view id, std::string_view role) const {
  for (const Plugin& plugin : std::views::reverse(plugins_)) {
    const auto& instance = role == volumes::kController ? plugin.controller : plugin.node;
    if (plugin.id == id && instance && instance->healthy()) return plugin;
  }
  return {Code::kUnavailable, std::format("no healthy {} plugin {} runs on the node", role, id)};
}

// Of several in one role, the servers keep the first: the one that find() gives.
std::vector<schema::CSIPluginInstance> CsiPlugins::instances() const {
  std::vector<schema::CSIPluginInstance> all;
  for (const Plugin& plugin : std::views::reverse(plugins_)) {
    if (plugin.controller) all.push_back(*plugin.controller);
    if (plugin.node) all.push_back(*plugin.node);
  }
  std::ranges::stable_partition(all, &schema::CSIPluginInstance::healthy);
  return all;
}

void CsiPlugins::describe(schema::Node& node) const {
  node.clear_csi_controller_plugins();
  node.clear_csi_node_plugins();
  for (const schema::CSIPluginInstance& instance : instances()) {
    auto& shown =
        *(instance.has_controller_info() ? node.mutable_csi_controller_plugins() : node.mutable_csi_node_plugins());
    if (shown.contains(instance.plugin_id())) continue;
    schema::CSIInfo& info = shown[instance.plugin_id()];
    info.set_plugin_id(instance.plugin_id());
    info.set_alloc_id(instance.alloc_id());
    info.set_healthy(instance.healthy());
    info.set_health_description(instance.health_description());
    info.set_update_time(instance.update_time());
    info.set_provider(instance.provider());
    info.set_provider_version(instance.provider_version());
  }
}

void CsiPlugins::remove_old_sockets() {
  const auto tree = kernel::Beneath::at(node_.settings.csi_dir + "/run");
  if (!node_.allocs_known || !tree.ok()) return;
  const auto& allocs = node_.client->allocs;
  for (const auto& entry : tree->list("").value_or(std::vector<kernel::DirectoryEntry>())) {
    const std::string prefix = entry.name.substr(0, entry.name.find('.'));
    const auto alloc = allocs.lower_bound(prefix);
    if (alloc == allocs.end() || !alloc->first.starts_with(prefix)) (void)tree->remove_tree(entry.name);
  }
}

io::Task<void> CsiPlugins::report(std::stop_token stop) {
  // The servers may still list what an earlier agent has reported.
  if (io::kind_of_path(node_.settings.csi_dir) != io::PathKind::kMissing) changed_.set();
  while (true) {
    (void)co_await changed_.wait(plugins_.empty() ? io::Deadline{.stop = stop}
                                                  : io::Deadline::in(node_.loop, kReportAgain, stop));
    if (stop.stop_requested()) co_return;
    changed_.reset();
    remove_old_sockets();
    schema::CSIPluginReport request;
    for (const schema::CSIPluginInstance& instance : instances()) *request.add_instances() = instance;
    const auto told = co_await node_.call<endpoint::Method::kCSIPluginReport>(
        request, io::Deadline::in(node_.loop, kReportLimit, stop));
    if (told.ok()) continue;
    node_.logger.debug("CSI plugins are not reported", {{"error", told.error()}});
    (void)co_await io::sleep_for(node_.loop, kReportRetry, stop);
    changed_.set();
  }
}

}  // namespace steppe::client
