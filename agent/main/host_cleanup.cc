#include "agent/main/host_cleanup.h"

#include <unistd.h>

#include <csignal>
#include <filesystem>
#include <format>

#include "agent/client/dns/dns_process.h"
#include "agent/client/floating/host_address.h"
#include "agent/client/network/removal.h"
#include "agent/main/granted_settings.h"
#include "agent/main/settings.h"
#include "agent/main/volume_settings.h"
#include "drivers/executor/host.h"
#include "init/base/or_default.h"
#include "init/io/epoll_loop.h"
#include "init/io/path_file.h"

namespace steppe::agent {
namespace {

// An agent that ran has stopped its tasks as their jobs say. Those of a dead agent get SIGTERM and this long.
constexpr Duration kGraceWithoutAgent = std::chrono::seconds(30);
constexpr Duration kProcessEndsWithin = std::chrono::seconds(10);

Result<> end_all_tasks(const std::string& run_dir) {
  if (or_default(io::list_path(run_dir)).empty()) return {};
  STEPPE_TRY(const auto host, executor::Host::open({.run_dir = run_dir, .program = ""}, io::system_clock()));
  STEPPE_TRY(const std::vector<std::string> ids, executor::attempts(*host));

  std::vector<std::unique_ptr<drivers::Task>> tasks;
  for (const std::string& id : ids) {
    auto found = executor::recover_attempt(host, "", id);
    if (!found.ok() && found.error().code() == Code::kNotFound) continue;
    STEPPE_TRY(tasks.emplace_back(), std::move(found));
    (void)tasks.back()->stop(SIGTERM, kGraceWithoutAgent);  // destroy() kills a task whose executor does not answer.
  }

  const MonoTime limit = io::system_clock().now() + kGraceWithoutAgent;
  for (const std::unique_ptr<drivers::Task>& task : tasks) {
    const auto process = kernel::Process::open(task->handle().executor_pid);
    if (!task->reap().ok() && process.ok())
      (void)process->wait(std::max<Duration>(limit - io::system_clock().now(), Duration::zero()));
    STEPPE_TRY_VOID(task->destroy().wrap("task " + task->handle().id));
    if (process.ok()) (void)process->wait(kProcessEndsWithin);
  }
  return {};
}

// The DNS process sees only after a moment that it is dismissed, and then answers the queries that it has begun.
Result<> stop_dns_process(const std::string& state_dir) {
  const std::optional<kernel::Process> process = client::find_dns_process(state_dir);
  STEPPE_TRY_VOID(client::end_dns_process(state_dir));
  if (!process || or_default(process->wait(kProcessEndsWithin))) return {};

  (void)process->signal(SIGKILL);
  if (or_default(process->wait(kProcessEndsWithin))) return {};
  return {Code::kTimeout, std::format("the process {} (steppe-dns) does not end", process->pid())};
}

Result<> unmount_all_below(const std::string& directory) {
  std::error_code missing;
  const std::string real = std::filesystem::canonical(directory, missing);
  if (missing || unmount_below(real)) return {};
  return {Code::kIo, std::format("a mount below {} cannot be removed: see `findmnt`", real)};
}

void add_subdirectories(const std::string& parent, std::vector<std::string>& into) {
  for (const std::string& name : or_default(io::list_path(parent))) {
    std::string path = std::format("{}/{}", parent, name);
    if (!name.starts_with('.') && io::kind_of_path(path) == io::PathKind::kDirectory) into.push_back(std::move(path));
  }
}

}  // namespace

Result<cli::CleanedHost> clean_host(const std::vector<std::string>& agent_arguments) {
  STEPPE_TRY(const Settings settings, read_settings(agent_arguments, {}, Grant::kIgnore));
  const auto place = [&](const std::string& configured, const char* usual) {
    return configured.empty() ? settings.data_dir + usual : configured;
  };
  cli::CleanedHost host{.server_dir = place(settings.server_dir, "/server"),
                        .state_dir = place(settings.state_dir, "/client"),
                        .alloc_dir = place(settings.alloc_dir, "/alloc")};
  const std::string containers = place(settings.docker_plugin.data_root, "/containers");
  const client::VolumeSettings volumes = volume_settings_of(settings, host.state_dir);

  STEPPE_TRY_VOID(kernel::raise_open_files());
  STEPPE_TRY_VOID(end_all_tasks(settings.data_dir + "/run"));
  if (io::kind_of_path(host.state_dir) == io::PathKind::kDirectory) STEPPE_TRY_VOID(stop_dns_process(host.state_dir));

  // Other mounts below the data directory may be the administrator's own.
  for (const std::string& directory :
       {host.alloc_dir, host.state_dir, containers + "/roots", volumes.csi_dir, volumes.volumes_dir})
    STEPPE_TRY_VOID(unmount_all_below(directory));
  if (::geteuid() == 0) {
    STEPPE_TRY_VOID(floating::remove_from_host());
    STEPPE_TRY_VOID(network::remove_from_host(settings.network.bridge_name, settings.docker_plugin.bridge_name));
  }

  std::vector<std::string> namespaces;
  add_subdirectories(containers + "/volumes", namespaces);
  for (const std::string& directory : namespaces) add_subdirectories(directory, host.volumes);
  add_subdirectories(volumes.volumes_dir, host.volumes);
  std::erase(host.volumes, volumes.volumes_dir + "/mounts");  // It has only the mount points of disks and shares.
  for (const auto& [name, volume] : settings.node.host_volumes) host.volumes.push_back(volume.path);
  host.drop_server_data = [settings] { return drop_server_data(settings); };
  return host;
}

}  // namespace steppe::agent
