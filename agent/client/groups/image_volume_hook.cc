#include "agent/client/groups/image_volume_hook.h"

#include <algorithm>
#include <format>

#include "agent/client/containers/container_host.h"
#include "agent/client/containers/image_volumes.h"
#include "agent/client/context/leftovers.h"
#include "agent/client/context/task_group.h"
#include "agent/fetch/registry/image_store.h"
#include "agent/model/group_data.h"
#include "agent/model/groups/image_volumes.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"

namespace steppe::client {
namespace {

// The other keys may need secrets, which a new agent has yet to read.
Result<drivers::ContainerConfig> mounts_alone(const TaskInput& input) {
  constexpr std::string_view kKeys[] = {"image", "mount", "mounts", "tmpfs", "volumes", "volume_driver"};
  drivers::ConfigMap config = input.env().config(*input.task);
  std::erase_if(config, [&](const auto& entry) { return !std::ranges::contains(kKeys, entry.first); });
  return drivers::ContainerConfig::parse(config, input.task->driver());
}

Result<> check_all_may_be_lost(const schema::Allocation& alloc, const std::vector<ImageVolume>& volumes) {
  for (const ImageVolume& volume : volumes) {
    if (!model::is_worth_keeping(alloc.job(), *group_of(alloc), {model::kNamedVolume, volume.name, volume.path}))
      continue;
    return {Code::kInvalid, std::format("this machine has no data partition for the image's VOLUME {}: run the project "
                                        "on one that has, or list that path in the setting `cache`",
                                        volume.path)};
  }
  return {};
}

class ImageVolumeHook final : public TaskHook {
 public:
  ImageVolumeHook(const TaskHookContext& context, ContainerHost& host) : context_(context), host_(host) {}

  io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token) override {
    drivers::ContainerConfig config = *input.container->config;
    volumes_ = image_volumes_of(*input.alloc, *input.task, config, input.container->process.volumes);
    if (volumes_.empty()) co_return HookOutput();

    const bool has_disk = co_await io::run_blocking(context_.loop, [&] { return can_keep_volumes(host_.options()); });
    if (!has_disk) {
      STEPPE_CO_TRY_VOID(check_all_may_be_lost(*input.alloc, std::exchange(volumes_, {})));
      co_return HookOutput();
    }

    for (const ImageVolume& volume : volumes_) config.mounts.push_back(mount_of(volume));
    HookOutput output{.env = named_volumes(), .container = input.container};
    output.container->config = std::make_shared<const drivers::ContainerConfig>(std::move(config));
    co_return output;
  }

  io::Task<void> rescue(const TaskInput& input, uint64_t attempt) override {
    const auto found = co_await io::run_blocking(context_.loop, [&] { return adopt(input, attempt); });
    if (found.ok()) volumes_ = *found;
    else context_.logger.error("the image's VOLUMEs may be emptied when the task stops", {{"error", found.error()}});
  }

  io::Task<HookEnv> recover(const TaskInput&) override { co_return named_volumes(); }

 private:
  HookEnv named_volumes() const {
    HookEnv env;
    for (const ImageVolume& volume : volumes_) env.image_volumes[volume.path] = volume.name;
    return env;
  }

  // (blocks)
  Result<std::vector<ImageVolume>> adopt(const TaskInput& input, uint64_t attempt) const {
    const Result<registry::Stored> stored = host_.image_store().image_of(input.alloc->id(), input.name());
    if (!stored.ok() && stored.error().code() != Code::kNotFound) return stored.error();
    if (!stored.ok() || !can_keep_volumes(host_.options())) return std::vector<ImageVolume>();

    STEPPE_TRY(const drivers::ContainerConfig config, mounts_alone(input));
    std::vector<ImageVolume> volumes =
        image_volumes_of(*input.alloc, *input.task, config, stored->image.process.volumes);
    const AttemptPlace place{host_.data_root(), input.alloc->namespace_(),
                             attempt_name(input.alloc->id(), input.name(), attempt)};

    // An edited job file may ask for volumes without a name, whose directories look the same.
    const bool is_ambiguous = std::ranges::any_of(config.mounts, [](const drivers::ContainerMount& mount) {
      return mount.type == drivers::ContainerMount::Type::kVolume && mount.source.empty();
    });
    if (!volumes.empty() && !is_ambiguous) STEPPE_TRY_VOID(adopt_image_volumes(place, volumes));
    return volumes;
  }

  const TaskHookContext context_;
  ContainerHost& host_;
  std::vector<ImageVolume> volumes_;
};

}  // namespace

std::unique_ptr<TaskHook> make_image_volume_hook(const TaskHookContext& context, const TaskInput& input,
                                                 ContainerHost* host) {
  if (host == nullptr || !input.is_container() || !model::keeps_image_volumes(input.alloc->job())) return nullptr;
  return std::make_unique<ImageVolumeHook>(context, *host);
}

}  // namespace steppe::client
