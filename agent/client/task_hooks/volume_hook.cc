#include "agent/client/task_hooks/volume_hook.h"

#include <format>

#include "agent/client/context/task_group.h"
#include "agent/client/hooks/retry.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "drivers/api/container_config.h"

namespace steppe::client {
namespace {

std::vector<std::string> bound_host_paths(const TaskInput& input) {
  std::vector<std::string> paths;
  if (!input.container) return paths;

  for (const drivers::ContainerMount& mount : input.container->config->mounts) {
    if (mount.source.starts_with('/')) paths.push_back(mount.source);
  }
  return paths;
}

Result<> check_volume_mounts(const TaskInput& input) {
  for (const schema::VolumeMount& wanted : input.task->volume_mounts()) {
    if (!group_of(*input.alloc)->volumes().contains(wanted.volume()))
      return {Code::kInvalid, std::format("volume_mount \"{}\": the group has no such volume", wanted.volume())};
    if (!input.driver.mounts)
      return {Code::kUnsupported, std::format("driver \"{}\" cannot mount volumes", input.task->driver())};
  }
  return {};
}

drivers::Mount::Propagation propagation_of(const schema::VolumeMount& wanted, drivers::Mount::Propagation usual) {
  if (wanted.propagation_mode() == "host-to-task") return drivers::Mount::Propagation::kHostToTask;
  return wanted.propagation_mode() == "bidirectional" ? drivers::Mount::Propagation::kBoth : usual;
}

class VolumeHook final : public TaskHook {
 public:
  VolumeHook(const TaskHookContext& context, TaskVolumes& volumes) : context_(context), volumes_(volumes) {}

  io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token stop) override {
    STEPPE_CO_TRY_VOID(check_volume_mounts(input));

    TaskVolumes::Request request{
        .alloc = input.alloc,
        .task = input.task,
        .bound_paths = bound_host_paths(input),
        .report_wait = [this](const std::string& volume, const std::string& reason) {
          context_.logger.info("the task waits for a volume", {{"volume", volume}, {"reason", reason}});
          context_.task.emit_event(event::waiting(event::kTaskSetup, "volume " + volume, reason));
        }};
    const Result<TaskVolumes::Opened> opened = co_await volumes_.open(std::move(request), std::move(stop));
    if (!opened.ok()) co_return from_outside(opened.error());

    const TaskEnv env = input.env();
    HookOutput output;
    for (const schema::VolumeMount& wanted : input.task->volume_mounts()) {
      const drivers::Mount& volume = opened->at(wanted.volume());
      const bool read_only =
          volume.read_only || wanted.read_only() || group_of(*input.alloc)->volumes().at(wanted.volume()).read_only();
      STEPPE_CO_TRY(kernel::Fd source, volume.source.duplicate());
      output.mounts.push_back({std::move(source), env.replace(wanted.destination()), read_only,
                               propagation_of(wanted, volume.propagation), volume.adopt});
    }
    co_return output;
  }

  TaskEvent failure_event(const Error& error) const override { return setup_failure(error); }

 private:
  const TaskHookContext context_;
  TaskVolumes& volumes_;
};

}  // namespace

std::unique_ptr<TaskHook> make_volume_hook(const TaskHookContext& context, const TaskInput& input,
                                           TaskVolumes& volumes) {
  if (input.task->volume_mounts().empty() && !input.is_container()) return nullptr;
  return std::make_unique<VolumeHook>(context, volumes);
}

}  // namespace steppe::client
