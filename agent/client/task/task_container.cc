// A task's hooks for its network and its image.
#include <fcntl.h>

#include <algorithm>

#include "agent/client/containers/container_host.h"
#include "agent/client/containers/network_specs.h"
#include "agent/client/task/task_runner.h"
#include "agent/model/interpolate.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

// An image may be published, and a token granted, while the job waits. What the job or the image says wrongly stays.
bool worth_retrying(const Error& error) { return error.code() != Code::kInvalid && error.code() != Code::kUnsupported; }

}  // namespace

bool TaskRunner::is_container() const {
  return driver_ != nullptr && driver_->capabilities().isolation == drivers::Isolation::kImage &&
         drivers::is_container_driver(driver_->name());
}

io::Task<TaskRunner::HookResult> TaskRunner::attach_network() {
  if (context_.containers == nullptr) co_return std::nullopt;
  const Result<> attached = co_await context_.containers->attach_group(owner_.alloc());
  if (attached.ok()) co_return std::nullopt;
  co_return HookFailure{
      event::with_detail(event::kSetupFailure, "setup_error", "network: " + attached.error().message()),
      worth_retrying(attached.error())};
}

EnvMap TaskRunner::hook_env() const {
  EnvMap out = identity_env();
  add_device_variables(out);
  add_provider_variables(out);
  add_connect_variables(out);
  if (!csi_endpoint_.empty()) out["CSI_ENDPOINT"] = csi_endpoint_;
  if (context_.containers != nullptr) context_.containers->add_variables(owner_.alloc(), out);
  return out;
}

// After the templates, whose variables the config may use.
io::Task<TaskRunner::HookResult> TaskRunner::prepare_container() {
  const auto failure = [](const Error& error, bool recoverable) {
    return HookFailure{event::with_detail(event::kDriverFailure, "driver_error", to_utf8(error.message())),
                       recoverable};
  };
  if (context_.containers == nullptr) co_return std::nullopt;
  const std::shared_ptr<const schema::Node> node = context_.node;  // the environment refers to it
  const TaskEnv env = environment();
  const int64_t cores = parse_int(env.replace("${attr.cpu.numcores}")).value_or(1);
  const ContainerHost::Request request{
      .alloc = std::make_shared<const schema::Allocation>(owner_.alloc()),
      .task = name_,
      .task_dir = owner_.directory().task_path(name_),
      .env = env,
      .mhz_per_core = node->node_resources().cpu().cpu_shares() / std::max<int64_t>(1, cores),
      .tell = [this](const std::string& text) {
        record(event::with_detail(event::kDriver, "driver_message", to_utf8(text)));
      }};
  Result<ContainerHost::Prepared> prepared;
  if (is_container()) {
    const drivers::ConfigMap map = env.config(*task_);
    if (const Result<> allowed = driver_->validate(map); !allowed.ok()) co_return failure(allowed.error(), false);
    auto config = drivers::ContainerConfig::parse(map, driver_->name());
    if (!config.ok()) co_return failure(config.error(), false);
    port_map_ = config->port_map;
    prepared = co_await context_.containers->prepare_container(request, *std::move(config), prepare_stop_.get_token());
  } else {
    prepared = co_await context_.containers->prepare_process(request, driver_->capabilities());
  }
  if (!prepared.ok()) co_return failure(prepared.error(), worth_retrying(prepared.error()));
  network_id_ = std::move(prepared->network_id);
  container_ = std::move(prepared->container);
  own_resolv_conf_ = prepared->own_resolv_conf;
  co_return std::nullopt;
}

Result<> TaskRunner::add_container(drivers::TaskConfig& config) const {
  if (is_container() && !container_) return {Code::kUnavailable, "the task's image is not ready"};
  config.container = container_;
  if (!network_id_.empty()) {
    STEPPE_TRY(config.network_namespace, context_.containers->network_namespace(network_id_));
  }
  if (own_resolv_conf_) {
    STEPPE_TRY(kernel::Fd file, owner_.directory().root().open(name_ + "/" + ContainerHost::kResolvConfPath, O_PATH));
    config.mounts.push_back({std::move(file), "/etc/resolv.conf", true});
  }
  for (const auto& [label, port] : port_map_) {
    const std::string key = "NOMAD_PORT_" + model::clean_env_name(label) + "=";
    std::erase_if(config.env, [&](const std::string& entry) { return entry.starts_with(key); });
    config.env.push_back(key + std::to_string(port));
  }
  return {};
}

}  // namespace steppe::client
