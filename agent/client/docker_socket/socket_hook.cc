#include "agent/client/docker_socket/socket_hook.h"

#include <fcntl.h>

#include <algorithm>
#include <filesystem>

#include "agent/client/docker_socket/api.h"
#include "agent/client/task/task_runner.h"
#include "agent/model/groups/project_tree.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "init/base/text.h"
#include "init/io/backoff.h"
#include "init/io/posix_sockets.h"
#include "init/sys/kernel/unix_socket.h"

namespace steppe::client::docker {
namespace {

using drivers::ContainerMount;

constexpr const char* kSocketName = "docker.sock";  // in the task's private/
constexpr io::Backoff::Steps kRetrySteps{std::chrono::milliseconds(200), std::chrono::seconds(10)};

// Blocks.
Result<HookOutput> replace_binds(const TaskInput& input, const drivers::ContainerOptions& options) {
  drivers::ContainerConfig config = *input.container->config;
  std::vector<ContainerMount> replaced;
  for (ContainerMount& mount : std::exchange(config.mounts, {})) {
    std::error_code absent;
    const bool ours = binds_daemon_socket(mount) &&
                      (model::has_own_host_files(input.alloc->job()) || !options.host_path_root.empty() ||
                       !std::filesystem::is_socket(mount.source, absent));
    (ours ? replaced : config.mounts).push_back(std::move(mount));
  }
  if (replaced.empty()) return HookOutput();

  STEPPE_TRY(const kernel::Beneath directory, input.directory->root().sub(input.name() + "/private"));
  STEPPE_TRY_VOID(directory.remove_tree(kSocketName));
  STEPPE_TRY(kernel::Fd listener, kernel::listen_stream(directory.fd(), kSocketName));

  HookOutput output{.container = input.container};
  output.container->config = std::make_shared<const drivers::ContainerConfig>(std::move(config));
  output.container->held_socket = std::make_shared<const kernel::Fd>(std::move(listener));
  for (const ContainerMount& mount : replaced) {
    STEPPE_TRY(kernel::Fd source, directory.open(kSocketName, O_PATH));
    output.mounts.push_back({std::move(source), mount.target, mount.read_only});
  }
  return output;
}

NodeFacts facts_of(const schema::Node& node) {
  const auto attribute = [&](const char* key) {
    return node.attributes().contains(key) ? node.attributes().at(key) : "";
  };
  return {.id = node.id(),
          .name = node.name(),
          .kernel = attribute("kernel.version"),
          .operating_system = attribute("os.name") + " " + attribute("os.version"),
          .architecture = attribute("cpu.arch"),
          .processors = parse_uint(attribute("cpu.numcores")).value_or(1),
          .memory_bytes = parse_uint(attribute("memory.totalbytes")).value_or(0)};
}

class SocketHook final : public TaskHook {
 public:
  SocketHook(const TaskHookContext& context, NodeContainers& containers, const drivers::ContainerOptions& options)
      : context_(context), containers_(containers), options_(options) {}

  io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token) override {
    socket_ = Socket::kNone;
    if (std::ranges::none_of(input.container->config->mounts, binds_daemon_socket)) co_return HookOutput();

    auto replace = [&] { return replace_binds(input, options_); };
    STEPPE_CO_TRY(HookOutput output, co_await io::run_blocking(context_.loop, replace));
    if (output.container) socket_ = Socket::kNew;
    co_return output;
  }

  io::Task<void> watch(const TaskInput& input, std::stop_token stop) override {
    if (socket_ == Socket::kNone) co_return;

    Result<kernel::Fd> listener = co_await ask_executor(input, stop);
    if (!listener.ok()) co_return;

    if (socket_ == Socket::kUnknown) co_await containers_.await_recovery(stop);
    co_await serve(input, *std::move(listener), std::move(stop));
  }

  TaskEvent failure_event(const Error& error) const override { return setup_failure(error); }

 private:
  enum class Socket : uint8_t { kNone, kNew, kUnknown };

  io::Task<Result<kernel::Fd>> ask_executor(const TaskInput& input, std::stop_token stop) {
    io::Backoff backoff(context_.loop, context_.rng, kRetrySteps);
    for (;;) {
      TaskRunner* task = containers_.settings().find_task(input.alloc->id(), input.name());
      if (task == nullptr) co_return Error(Code::kNotFound, "the task is gone");

      Result<kernel::Fd> held = co_await task->held_socket();
      if (held.ok() || held.error().code() == Code::kNotFound) co_return held;

      STEPPE_CO_TRY_VOID(co_await backoff.wait(stop));
      if (backoff.worth_logging())
        context_.logger.warn("the Docker socket is not served yet", {{"error", held.error()}});
    }
  }

  io::Task<void> serve(const TaskInput& input, kernel::Fd listener, std::stop_token stop) {
    const auto report = [this](const std::string& why) {
      context_.task.emit_event(driver_message("A request on the Docker socket was refused: " + why));
    };
    Api api(context_.loop, containers_, facts_of(*input.node),
            Reader(input.alloc->namespace_(), input.alloc->job_id(), options_.socket_grants), report);

    http::Server server(context_.loop, context_.rng, context_.logger, Api::server_options(),
                        std::bind_front(&Api::handle, &api));
    server.serve(io::adopt_listener(context_.loop, listener.release()));

    io::Event never(context_.loop);
    (void)co_await never.wait({.stop = std::move(stop)});
    co_await server.stop();
  }

  const TaskHookContext context_;
  NodeContainers& containers_;
  const drivers::ContainerOptions& options_;
  Socket socket_ = Socket::kUnknown;  // of an attempt that an earlier agent started
};

}  // namespace

bool binds_daemon_socket(const ContainerMount& mount) {
  if (mount.type != ContainerMount::Type::kBind) return false;

  std::string path = std::filesystem::path(mount.source).lexically_normal();
  if (path.ends_with('/')) path.pop_back();
  return model::is_daemon_socket(path);
}

std::unique_ptr<TaskHook> make_socket_hook(const TaskHookContext& context, const TaskInput& input,
                                           NodeContainers* containers) {
  if (containers == nullptr || !input.is_container()) return nullptr;

  // Without host paths the driver refuses the bind, and names the setting.
  const NodeContainers::Settings& node = containers->settings();
  const drivers::ContainerOptions& options = input.task->driver() == "podman" ? node.podman : node.docker;
  if (!options.allow_host_paths && !model::has_own_host_files(input.alloc->job())) return nullptr;
  return std::make_unique<SocketHook>(context, *containers, options);
}

}  // namespace steppe::client::docker
