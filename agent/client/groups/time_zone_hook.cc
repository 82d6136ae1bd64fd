#include "agent/client/groups/time_zone_hook.h"

#include <fcntl.h>

#include <filesystem>
#include <format>

#include "agent/model/groups/project_tree.h"
#include "agent/schema/alloc.pb.h"
#include "drivers/api/container_config.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::client {
namespace {

// RFC 8536, version 2: twice a header and a block with one type and no transition, and then the rule.
std::string utc_zone_file() {
  std::string part = "TZif2" + std::string(45, '\0') + "UTC" + '\0';
  part[39] = 1;  // typecnt
  part[43] = 4;  // charcnt
  return part + part + "\nUTC0\n";
}

// (blocks) Machines have no such files, and newer distributions no /etc/timezone.
Result<std::string> time_zone_file(const std::string& path) {
  Result<std::string> own = kernel::read_host_file(path);
  if (own.ok() || !path.starts_with("/etc/")) return own;
  if (path == "/etc/localtime") return utc_zone_file();

  constexpr std::string_view kZones = "zoneinfo/";
  std::error_code no_link;
  const std::string zone = std::filesystem::read_symlink("/etc/localtime", no_link);
  return (zone.contains(kZones) ? zone.substr(zone.find(kZones) + kZones.size()) : "Etc/UTC") + "\n";
}

// (blocks)
Result<HookOutput> copy_time_zones(const TaskInput& input) {
  HookOutput output{.container = input.container};
  drivers::ContainerConfig config = *input.container->config;
  for (drivers::ContainerMount& mount : std::exchange(config.mounts, {})) {
    if (mount.type != drivers::ContainerMount::Type::kBind || !model::is_time_zone_file(mount.source)) {
      config.mounts.push_back(std::move(mount));
      continue;
    }

    const std::string copy = std::format("{}/private/zone-{}", input.name(), output.mounts.size());
    STEPPE_TRY(const std::string bytes, time_zone_file(mount.source));
    STEPPE_TRY_VOID(input.directory->root().write(copy, as_bytes(bytes), 0644));
    STEPPE_TRY(kernel::Fd source, input.directory->root().open(copy, O_PATH));
    output.mounts.push_back({std::move(source), mount.target, mount.read_only});
  }

  output.container->config = std::make_shared<const drivers::ContainerConfig>(std::move(config));
  return output;
}

class TimeZoneHook final : public TaskHook {
 public:
  explicit TimeZoneHook(io::Loop& loop) : loop_(loop) {}

  io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token) override {
    co_return co_await io::run_blocking(loop_, [&] { return copy_time_zones(input); });
  }

  TaskEvent failure_event(const Error& error) const override { return setup_failure(error); }

 private:
  io::Loop& loop_;
};

}  // namespace

std::unique_ptr<TaskHook> make_time_zone_hook(const TaskHookContext& context, const TaskInput& input) {
  if (!input.is_container() || !model::has_own_host_files(input.alloc->job())) return nullptr;
  return std::make_unique<TimeZoneHook>(context.loop);
}

}  // namespace steppe::client
