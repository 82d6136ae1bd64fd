// Tells the leader what a tag stands for, and fetches images for it. A node has the way to the registry, its mirrors
// and its credentials.
#include "agent/client/container_tools/container_tools.h"
#include "agent/client/context/task_env.h"
#include "agent/fetch/registry/image_puller.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/containers.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "drivers/api/cuda_requirements.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

constexpr Duration kTagLookupLimit = std::chrono::seconds(12);

// A plan may name any host, so no variable of this node goes into its credentials.
Result<drivers::ContainerConfig> config_without_variables(const schema::Task& task) {
  schema::Allocation alloc;
  *alloc.mutable_job()->add_task_groups()->add_tasks() = task;
  const TaskEnv env({.alloc = alloc, .task = task, .node = std::make_shared<const schema::Node>()});
  return drivers::ContainerConfig::parse(env.config(task), task.driver());
}

// They go only to the registry that has had them before.
void borrow_credentials(const TaskRunner& running, const registry::Reference& name, drivers::ContainerConfig& config) {
  const TaskInput input = running.input();
  const auto own = drivers::ContainerConfig::parse(input.env().config(*input.task), input.task->driver());
  if (!own.ok()) return;
  const Result<registry::Reference> own_name = registry::Reference::parse(own->image);
  if (!own_name.ok() || own_name->host != name.host) return;

  config.username = own->username;
  config.password = own->password;
  config.server_address = own->server_address;
  config.skip_tls_verify = own->skip_tls_verify;
}

void add_gpu_requirements(const std::vector<std::string>& env, schema::TagLookupReply& reply) {
  constexpr size_t kMaxBytes = 16 << 10;  // They are stored with the job. NVIDIA's images have 2 KiB.
  const std::vector<std::string> requirements = cuda::requirements_in(env);
  const std::string all = join(requirements, "\n");
  if (all.size() <= kMaxBytes && is_utf8(all))
    reply.mutable_gpu_requirements()->Assign(requirements.begin(), requirements.end());
}

io::Task<endpoint::Outcome<>> look_up_tag(ContainerTools& tools, const schema::TagLookupRequest& request,
                                          const endpoint::Call& call, schema::TagLookupReply& reply) {
  Result<drivers::ContainerConfig> config = config_without_variables(request.task());
  const Result<registry::Reference> name =
      config.ok() ? registry::Reference::parse(config->image) : Result<registry::Reference>(config.error());
  if (!name.ok()) {
    reply.set_failure(to_utf8(name.error().message()));
    co_return endpoint::Outcome<>();
  }

  const AllocRunner* alloc = tools.client.left() ? nullptr : tools.client.find(request.alloc_id());
  const TaskRunner* task = alloc == nullptr || alloc->recovering() ? nullptr : alloc->task(request.task().name());
  if (task != nullptr && request.with_alloc_credentials()) borrow_credentials(*task, *name, *config);

  io::Loop& loop = tools.client.loop();
  if (!request.alloc_id().empty()) {
    const auto read = [&] { return tools.host.image_store().image_of(request.alloc_id(), request.task().name()); };
    const Result<registry::Stored> running = co_await io::run_blocking(loop, read);
    if (running.ok() && running->shown_name() == name->text()) reply.set_running_digest(running->image.digest);
  }

  const io::Deadline deadline = io::Deadline::in(loop, kTagLookupLimit, call.deadline().stop);
  const Result<registry::ImagePuller::Tag> tag = co_await tools.host.image_puller().look_up(*config, deadline);
  if (!tag.ok()) {
    reply.set_failure(to_utf8(tag.error().message()));
    co_return endpoint::Outcome<>();
  }

  reply.set_digest(tag->digest);
  reply.set_local_build(tag->is_local_build);
  if (!tag->is_local_build && !request.task().resources().devices().empty()) {
    // Without them the task may be placed on any card, and that node judges the image.
    const Result<std::vector<std::string>> env =
        co_await tools.host.image_puller().environment_of(*config, tag->digest, deadline);
    if (env.ok()) add_gpu_requirements(*env, reply);
  }
  co_return endpoint::Outcome<>();
}

io::Task<endpoint::Outcome<>> keep_image(ContainerTools& tools, const schema::ImageKeepRequest& request,
                                         const endpoint::Call& call, schema::ImageKeepReply& reply) {
  STEPPE_CO_TRY(const drivers::ContainerConfig config, config_without_variables(request.task()));
  const registry::ImagePuller::Keep keep{request.space(), request.architecture(), request.max_bytes()};
  const Result<> kept = co_await tools.host.image_puller().keep_in_cluster(config, keep, call.deadline());
  if (!kept.ok()) reply.set_failure(to_utf8(kept.error().message()));
  co_return endpoint::Outcome<>();
}

}  // namespace

void serve_tag_lookups(endpoint::Dispatcher& dispatcher, ContainerTools& tools) {
  dispatcher.add<endpoint::Method::kClientContainersKeepImage>(tools.client.loop(),
                                                               std::bind_front(keep_image, std::ref(tools)));
  dispatcher.add<endpoint::Method::kClientContainersLookUpTag>(tools.client.loop(),
                                                               std::bind_front(look_up_tag, std::ref(tools)));
}

}  // namespace steppe::client
