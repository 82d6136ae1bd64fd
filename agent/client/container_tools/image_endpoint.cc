// Lists, pulls and prunes a node's container images, and says which one a task runs.
#include <format>

#include "agent/client/container_tools/container_tools.h"
#include "agent/client/updates/way_back.h"
#include "agent/fetch/registry/image_puller.h"
#include "agent/model/groups/service_state.h"
#include "agent/model/pinned_image.h"
#include "agent/model/update_kind.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/containers.pb.h"
#include "agent/schema/job.pb.h"

namespace steppe::client {
namespace {

using endpoint::Call;
using endpoint::Method;
using endpoint::Outcome;

void describe(const registry::Stored& stored, schema::ContainerImage& out) {
  out.set_name(stored.shown_name());
  out.set_digest(stored.image.digest);
  out.set_id(stored.image.id);
  out.set_space(stored.scope);
  for (const registry::Layer& layer : stored.image.layers) out.set_download_bytes(out.download_bytes() + layer.size);
}

io::Task<Outcome<>> list_images(ContainerTools& tools, const schema::ContainerListRequest&, const Call& call,
                                schema::ContainerImagesReply& reply) {
  const auto list = [&] { return tools.host.image_store().list(); };
  STEPPE_CO_TRY(const auto images, co_await io::run_blocking(tools.client.loop(), list));

  for (const registry::ImageStore::Listed& image : images) {
    if (!image.stored.scope.empty() && !call.identity().sees_namespace(image.stored.scope)) continue;

    schema::ContainerImage& out = *reply.add_images();
    describe(image.stored, out);
    out.set_tasks(image.tasks);
    out.set_last_used(image.last_used.unix_ns);
  }
  co_return Outcome<>();
}

// Whether the node's other jobs get the new image when they next start from that tag.
enum class LocalTag : uint8_t { kMoves, kStays };

io::Task<Outcome<>> pull_from_registry(ContainerTools& tools, drivers::ContainerConfig config, std::string space,
                                       LocalTag tag, const Call& call, schema::ContainerImageReply& reply) {
  config.force_pull = true;
  const std::string holder = tools.new_holder();
  const registry::ImagePuller::Request request{.config = config,
                                               .space = std::move(space),
                                               .alloc_id = holder,
                                               .tell = [](const std::string&) {},
                                               .registry_required = true,
                                               .keeps_tag = tag == LocalTag::kStays};
  const Result<registry::Image> pulled = co_await tools.host.image_puller().pull(request, call.deadline().stop);

  const auto read_back = [&] { return tools.host.image_store().image_of(holder, ""); };
  const Result<registry::Stored> stored = co_await io::run_blocking(tools.client.loop(), read_back);
  co_await tools.host.release_images(holder);

  // A registry's 403 or 404 must not read as this API's.
  if (!pulled.ok()) co_return endpoint::rpc_error(pulled.error().message());
  if (!stored.ok()) co_return endpoint::rpc_error(stored.error().message());
  describe(*stored, *reply.mutable_image());
  co_return Outcome<>();
}

io::Task<Outcome<>> pull_image(ContainerTools& tools, const schema::ContainerPullRequest& request, const Call& call,
                               schema::ContainerImageReply& reply) {
  STEPPE_CO_TRY_VOID(tools.require_settled());
  STEPPE_CO_TRY(std::string space, namespace_of(request.write().namespace_(), call));
  STEPPE_CO_TRY_VOID(registry::Reference::parse(request.image()));

  drivers::ContainerConfig config;
  config.image = request.image();
  co_return co_await pull_from_registry(tools, std::move(config), std::move(space), LocalTag::kMoves, call, reply);
}

io::Task<Outcome<>> pull_tag(ContainerTools& tools, const schema::AllocPullTagRequest& request, const Call& call,
                             schema::ContainerImageReply& reply) {
  STEPPE_CO_TRY(const TaskRunner* task, tools.find_task(request.alloc_id(), request.task(), call));
  const TaskInput input = task->input();
  const TaskEnv env = input.env();

  const std::string written = model::image_of(*input.task);
  if (!model::has_tag(written) || env.replace(model::without_digest(written)).contains('@'))
    co_return endpoint::bad_request(std::format("task \"{}\" names no image by a tag", request.task()));

  STEPPE_CO_TRY(auto config, drivers::ContainerConfig::parse(env.config(*input.task), input.task->driver()));
  config.image = model::without_digest(config.image);
  co_return co_await pull_from_registry(tools, std::move(config), input.alloc->namespace_(), LocalTag::kStays, call,
                                        reply);
}

io::Task<Outcome<>> prune_images(ContainerTools& tools, const schema::ContainerPruneRequest& request, const Call&,
                                 schema::ContainerPruneReply& reply) {
  if (request.unused_for() < 0) co_return endpoint::bad_request("UnusedFor must not be negative");

  if (tools.require_settled().ok()) co_await tools.host.keep_ways_back(allocs_to_go_back_to(tools.client.allocs()));

  constexpr double kAnyUsage = -1;
  const WallTime before{tools.client.loop().wall().unix_ns - request.unused_for()};
  const auto collect = [&] { return tools.host.image_store().collect(kAnyUsage, before); };
  STEPPE_CO_TRY(const auto removed, co_await io::run_blocking(tools.client.loop(), collect));

  reply.mutable_removed()->Add(removed.begin(), removed.end());
  co_return Outcome<>();
}

io::Task<Outcome<>> alloc_images(ContainerTools& tools, const schema::AllocImagesRequest& request, const Call& call,
                                 schema::AllocImagesReply& reply) {
  STEPPE_CO_TRY(const AllocRunner* alloc, tools.find_alloc(request.alloc_id(), call));
  std::vector<std::string> tasks;
  for (const auto& task : alloc->tasks()) tasks.push_back(task->name());
  const schema::TaskGroup* group = model::find_group(alloc->alloc().job(), alloc->alloc().task_group());
  const bool is_one_off = group != nullptr && model::is_one_off(*group);

  for (const std::string& task : tasks) {
    const auto read = [&] { return tools.host.image_store().image_of(request.alloc_id(), task); };
    const Result<registry::Stored> stored = co_await io::run_blocking(tools.client.loop(), read);
    if (!stored.ok()) continue;

    describe(*stored, (*reply.mutable_tasks())[task]);
    if (!is_one_off) continue;

    const drivers::ImageProcess& process = stored->image.process;
    schema::ImageCommand& command = (*reply.mutable_commands())[task];
    for (const std::string& word : process.entrypoint) command.add_entrypoint(word);
    for (const std::string& word : process.command) command.add_cmd(word);
  }
  co_return Outcome<>();
}

}  // namespace

void serve_images(endpoint::Dispatcher& dispatcher, ContainerTools& tools) {
  io::Loop& loop = tools.client.loop();
  dispatcher.add<Method::kContainersImages>(loop, std::bind_front(list_images, std::ref(tools)));
  dispatcher.add<Method::kContainersPull>(loop, std::bind_front(pull_image, std::ref(tools)));
  dispatcher.add<Method::kContainersPrune>(loop, std::bind_front(prune_images, std::ref(tools)));
  dispatcher.add<Method::kAllocationsImages>(loop, std::bind_front(alloc_images, std::ref(tools)));
  dispatcher.add<Method::kAllocationsPullTag>(loop, std::bind_front(pull_tag, std::ref(tools)));
}

}  // namespace steppe::client
