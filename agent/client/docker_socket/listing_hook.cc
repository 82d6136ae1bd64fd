#include "agent/client/docker_socket/listing_hook.h"

#include <algorithm>

#include "agent/client/containers/container_host.h"
#include "agent/client/containers/network_specs.h"
#include "agent/client/docker_socket/node_containers.h"
#include "agent/client/task/task_runner.h"
#include "agent/fetch/registry/image_store.h"
#include "agent/fetch/registry/reference.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "drivers/api/config_block.h"
#include "init/base/or_default.h"
#include "init/base/text.h"

namespace steppe::client::docker {
namespace {

using Network = drivers::ContainerConfig::Network;

// All that Nomad's `extra_labels` offers. They replace the job's own, so that no job passes for another.
void add_nomad_labels(const TaskInput& input, Container& out) {
  const schema::Allocation& alloc = *input.alloc;
  const std::pair<std::string, std::string> labels[] = {{"alloc_id", alloc.id()},
                                                        {"job_id", alloc.job_id()},
                                                        {"job_name", alloc.job().name()},
                                                        {"task_group_name", alloc.task_group()},
                                                        {"task_name", input.name()},
                                                        {"namespace", alloc.namespace_()},
                                                        {"node_id", input.node->id()},
                                                        {"node_name", input.node->name()},
                                                        {"parent_job_id", alloc.job().parent_id()}};

  for (const auto& [name, value] : labels) {
    const std::string key = "com.hashicorp.nomad." + name;
    if (value.empty()) out.labels.erase(key);
    else out.labels[key] = value;
  }
}

void add_network(const TaskInput& input, const drivers::ContainerConfig& config, const NodeNetworks& networks,
                 Container& out) {
  out.network = config.network == Network::kHost ? "host" : "none";
  if (config.network == Network::kHost || config.network == Network::kNone) return;

  std::string owner = config.network == Network::kTask ? config.network_of : input.name();
  if (owner.ends_with("-" + out.alloc_id)) owner.resize(owner.size() - out.alloc_id.size() - 1);
  const NodeNetworks::Addresses addresses = networks.addresses(out.alloc_id, owner);
  if (addresses.first().empty()) return;
  out.ipv4 = addresses.ipv4;
  out.ipv6 = addresses.ipv6;

  std::optional<network::Spec> spec = group_network_spec(*input.alloc, false);
  if (spec && config.network != Network::kBridge) {
    out.network = spec->cni_name.empty() ? "nomad" : spec->cni_name;
  } else {
    out.network = "bridge";
    spec = or_default(container_network_spec(*input.alloc, input.name(), config));
  }

  for (const network::PortMap& port : spec->ports)
    out.ports.push_back({port.host.size == 0 ? "0.0.0.0" : port.host.text(), port.port, port.to});
}

uint64_t memory_limit(const TaskInput& input, const drivers::ContainerConfig& config) {
  const auto& tasks = input.alloc->allocated_resources().tasks();
  const auto found = tasks.find(input.name());
  if (found == tasks.end() || found->second.memory().memory_max_mb() < 0) return 0;

  const int64_t mib = std::max(found->second.memory().memory_mb(), found->second.memory().memory_max_mb());
  return std::max(Bytes::mib(static_cast<uint64_t>(mib)), config.memory_hard_limit).count;
}

Container describe(const TaskInput& input, const NodeNetworks& networks) {
  const std::string name = input.name() + "-" + input.alloc->id();
  Container out{.id = registry::digest_of(name).substr(7),
                .name = name,
                .space = input.alloc->namespace_(),
                .job_id = input.alloc->job_id(),
                .alloc_id = input.alloc->id(),
                .task = input.name(),
                .created = {input.alloc->create_time()},
                .started = input.started_at,
                .running = true,
                .restarts = input.restarts};

  const TaskEnv env = input.env();
  const drivers::ConfigMap written = env.config(*input.task);
  drivers::BlockReader read(written, input.task->driver());
  out.image = read.text("image");
  for (const auto& [key, value] : read.pairs("labels")) out.labels[env.replace(key)] = value;
  add_nomad_labels(input, out);

  const drivers::ContainerConfig config = or_default(drivers::ContainerConfig::parse(written, input.task->driver()));
  add_network(input, config, networks, out);
  out.memory_limit_bytes = memory_limit(input, config);
  return out;
}

void note_exit(const TaskSnapshot& task, Container& out) {
  const auto exit = std::ranges::find(task.events.rbegin(), task.events.rend(), event::kTerminated, &TaskEvent::type);
  if (exit == task.events.rend()) return;

  std::map<std::string, std::string> details = exit->details;
  out.exit_code = parse_int(details["exit_code"]).value_or(0);
  out.oom_killed = details["oom_killed"] == "true";
}

class ListingHook final : public TaskHook {
 public:
  ListingHook(const TaskHookContext& context, NodeContainers& containers, ContainerHost& host)
      : context_(context), containers_(containers), host_(host) {}

  io::Task<Result<HookOutput>> prepare(const TaskInput&, std::stop_token) override { co_return HookOutput(); }

  io::Task<void> watch(const TaskInput& input, std::stop_token stop) override {
    // The attempt before may still be reporting its end.
    const Result<io::Permits::Held> turn = co_await attempts_.take();

    containers_.expect();
    const std::string image_id = co_await io::run_blocking(context_.loop, [&] {
      return or_default(host_.image_store().image_of(input.alloc->id(), input.name())).image.id;
    });
    const std::string id = show_running(input, image_id);
    containers_.arrived();

    if (input.hook_env.incomplete) {
      const Result<> complete = co_await context_.task.await_complete_env(stop);
      if (complete.ok()) show_running(context_.task.input(), image_id);
    }

    io::Event never(context_.loop);
    (void)co_await never.wait({.stop = std::move(stop)});
    show_exited(*containers_.list().by_id(id));
  }

 private:
  std::string show_running(const TaskInput& input, const std::string& image_id) {
    Container container = describe(input, host_);
    container.image_id = image_id;

    std::string id = container.id;
    containers_.put(std::move(container));
    return id;
  }

  void show_exited(Container container) {
    if (const TaskRunner* task = containers_.settings().find_task(container.alloc_id, container.task)) {
      const bool agent_leaves =
          task->snapshot().state() == "running" && task->snapshot().started_at == container.started;
      if (agent_leaves) return;
      note_exit(task->snapshot(), container);
    }

    container.running = false;
    container.finished = context_.loop.wall();
    container.ipv4.clear();
    container.ipv6.clear();
    container.ports.clear();
    containers_.put(std::move(container));
  }

  const TaskHookContext context_;
  NodeContainers& containers_;
  ContainerHost& host_;
  io::Permits attempts_{context_.loop, 1};
};

}  // namespace

std::unique_ptr<TaskHook> make_listing_hook(const TaskHookContext& context, const TaskInput& input,
                                            NodeContainers* containers, ContainerHost* host) {
  if (containers == nullptr || host == nullptr || !input.is_container()) return nullptr;

  const NodeContainers::Settings& node = containers->settings();
  // Without host paths, only Compose projects have a socket.
  const bool is_project = job_settings::kCompose.of(input.alloc->job()).is_on();
  if (!is_project && !node.docker.allow_host_paths && !node.podman.allow_host_paths) return nullptr;
  return std::make_unique<ListingHook>(context, *containers, *host);
}

}  // namespace steppe::client::docker
