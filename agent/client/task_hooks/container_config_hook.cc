#include "agent/client/task_hooks/container_config_hook.h"

#include <algorithm>

#include "agent/model/groups/docker_life_cycle.h"
#include "agent/model/groups/docker_networks.h"
#include "agent/model/interpolate.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "drivers/api/container_config.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

int64_t mhz_per_core(const schema::Node& node) {
  const auto cores = node.attributes().find("cpu.numcores");
  const int64_t count = cores == node.attributes().end() ? 1 : parse_int(cores->second).value_or(1);
  return node.node_resources().cpu().cpu_shares() / std::max<int64_t>(1, count);
}

std::shared_ptr<const drivers::ContainerConfig> with_job_settings(drivers::ContainerConfig config,
                                                                  const TaskInput& input) {
  config.cpu_percent = static_cast<int64_t>(job_settings::kCpuPercent.of(*input.task).number.value_or(0));
  config.keeps_layer = model::has_docker_life_cycle(input.alloc->job());
  config.may_ping = model::has_docker_networking(input.alloc->job());
  return std::make_shared<const drivers::ContainerConfig>(std::move(config));
}

class ContainerConfigHook final : public TaskHook {
 public:
  explicit ContainerConfigHook(const drivers::Driver& driver) : driver_(driver) {}

  io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token) override {
    STEPPE_CO_TRY(const auto config, driver_.parse_container(input.env().config(*input.task)));

    HookOutput output{.container = drivers::Container{.space = input.alloc->namespace_(),
                                                      .mhz_per_core = mhz_per_core(*input.node),
                                                      .config = with_job_settings(*config, input)}};
    for (const auto& [label, port] : config->port_map)
      output.process_env["NOMAD_PORT_" + model::clean_env_name(label)] = std::to_string(port);
    co_return output;
  }

  TaskEvent failure_event(const Error& error) const override {
    return event::with_driver_cause(driver_failure(error), error);
  }

 private:
  const drivers::Driver& driver_;
};

}  // namespace

std::unique_ptr<TaskHook> make_container_config_hook(const TaskInput& input, const drivers::Driver* driver) {
  if (driver == nullptr || !input.is_container()) return nullptr;
  return std::make_unique<ContainerConfigHook>(*driver);
}

}  // namespace steppe::client
