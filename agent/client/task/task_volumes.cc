// A task's hooks for its volumes, and for the CSI plugin that it may be.
#include <algorithm>
#include <format>

#include "agent/client/context/task_group.h"
#include "agent/client/task/task_runner.h"
#include "agent/model/alloc_status.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "drivers/api/container_config.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

Result<drivers::Mount> copy_of_mount(const drivers::Mount& mount) {
  STEPPE_TRY(kernel::Fd source, mount.source.duplicate());
  return drivers::Mount{std::move(source), mount.destination, mount.read_only, mount.propagation, mount.adopt};
}

Result<drivers::Mount> open_declared_volume(const ClientContext& context, const schema::VolumeRequest& volume,
                                            std::string_view alloc_name) {
  if (volume.type() != "host") return {Code::kUnsupported, "this node mounts no CSI volumes"};
  std::string source = volume.source();
  if (const auto index = model::alloc_index(alloc_name); volume.per_alloc() && index)
    source += std::format("[{}]", *index);
  const auto host = context.host_volumes.find(source);
  if (host == context.host_volumes.end())
    return {Code::kNotFound, std::format("host volume \"{}\" is not on this node", source)};
  STEPPE_TRY(const kernel::Beneath directory, kernel::Beneath::at(host->second.path));
  STEPPE_TRY(kernel::Fd fd, directory.open_directory("."));
  return drivers::Mount{.source = std::move(fd), .read_only = host->second.read_only};
}

}  // namespace

NodeVolumes::Request TaskRunner::volume_request() {
  NodeVolumes::Request request{.alloc = std::make_shared<const schema::Allocation>(owner_.alloc()),
                               .isolated = isolated()};
  if (const schema::TaskGroup* group = group_of(owner_.alloc()))
    request.task =
        static_cast<int>(std::ranges::find(group->tasks(), name_, &schema::Task::name) - group->tasks().begin());
  request.tell = [this](const std::string& text) { record(event::with_message(event::kTaskSetup, to_utf8(text))); };
  return request;
}

io::Task<TaskRunner::HookResult> TaskRunner::mount_volumes() {
  const auto failure = [](const Error& error) {
    return HookFailure{event::with_detail(event::kSetupFailure, "setup_error", to_utf8(error.message())),
                       error.code() != Code::kInvalid && error.code() != Code::kUnsupported};
  };
  volumes_ = {};
  const bool refused_later = !task_->volume_mounts().empty() && !driver_->capabilities().mounts;  // by add_volumes()
  if (context_.volumes == nullptr || refused_later) co_return std::nullopt;
  std::vector<std::string> bound;
  if (is_container() && context_.has_mounted_paths) {
    // prepare_container() says what is wrong with the config.
    if (const auto config = drivers::ContainerConfig::parse(environment().config(*task_), driver_->name());
        config.ok()) {
      for (const drivers::ContainerMount& mount : config->mounts) {
        if (mount.source.starts_with('/')) bound.push_back(mount.source);
      }
    }
  }
  if (task_->volume_mounts().empty() && !task_->has_csi_plugin_config() && bound.empty()) co_return std::nullopt;
  NodeVolumes::Request request = volume_request();
  request.bound_paths = std::move(bound);
  Result<NodeVolumes::Prepared> prepared =
      co_await context_.volumes->prepare(std::move(request), prepare_stop_.get_token());
  if (!prepared.ok()) co_return failure(prepared.error());
  volumes_ = *std::move(prepared);
  csi_endpoint_ = volumes_.csi_endpoint;
  co_return std::nullopt;
}

Result<> TaskRunner::add_volumes(const TaskEnv& env, drivers::TaskConfig& config) const {
  const schema::TaskGroup* group = group_of(owner_.alloc());
  for (const schema::VolumeMount& wanted : task_->volume_mounts()) {
    if (group == nullptr || !group->volumes().contains(wanted.volume()))
      return {Code::kInvalid, std::format("volume_mount \"{}\": the group has no such volume", wanted.volume())};
    const schema::VolumeRequest& volume = group->volumes().at(wanted.volume());
    if (!driver_->capabilities().mounts)
      return {Code::kUnsupported, std::format("driver \"{}\" cannot mount volumes", task_->driver())};
    const auto prepared = volumes_.volumes.find(wanted.volume());
    STEPPE_TRY(drivers::Mount mount, prepared != volumes_.volumes.end()
                                         ? copy_of_mount(prepared->second)
                                         : open_declared_volume(context_, volume, owner_.alloc().name()));
    mount.destination = env.replace(wanted.destination());
    mount.read_only = mount.read_only || volume.read_only() || wanted.read_only();
    if (wanted.propagation_mode() == "host-to-task") mount.propagation = drivers::Mount::Propagation::kHostToTask;
    if (wanted.propagation_mode() == "bidirectional") mount.propagation = drivers::Mount::Propagation::kBoth;
    config.mounts.push_back(std::move(mount));
  }
  for (const drivers::Mount& mount : volumes_.plugin_mounts) {
    STEPPE_TRY(config.mounts.emplace_back(), copy_of_mount(mount));
  }
  return {};
}

io::Task<void> TaskRunner::supervise_plugin(std::stop_token stop) {
  const Result<> served = co_await context_.volumes->supervise_plugin(volume_request(), stop);
  if (served.ok() || stop.stop_requested()) co_return;
  kill(event::with_detail(event::kSetupFailure, "setup_error", to_utf8(served.error().message())),
       TaskMachine::KillMode::kNoDelay, TaskMachine::KillMeaning::kFail);
}

}  // namespace steppe::client
