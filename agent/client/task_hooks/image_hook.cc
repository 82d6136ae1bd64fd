#include "agent/client/task_hooks/image_hook.h"

#include "agent/client/hooks/retry.h"
#include "agent/client/lifecycle/download_event.h"
#include "agent/fetch/digest_gone.h"
#include "agent/model/image_pins.h"
#include "agent/schema/alloc.pb.h"
#include "drivers/api/container_config.h"

namespace steppe::client {
namespace {

class ImageHook final : public TaskHook {
 public:
  ImageHook(const TaskHookContext& context, NodeImages& images) : context_(context), images_(images) {}

  io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token stop) override {
    const NodeImages::Request request{
        .config = *input.container->config,
        .namespace_name = input.alloc->namespace_(),
        .alloc_id = input.alloc->id(),
        .task = input.name(),
        .task_dir = input.directory->task_path(input.name()),
        .emit_event = [this](std::string text) { context_.task.emit_event(driver_message(std::move(text))); },
        .pinned_digest = model::pinned_digest(*input.task, input.container->config->image),
        .on_progress =
            [this](DownloadProgress now) {
              context_.task.emit_event(event::download_progress("Image pull", now.arrived, now.total));
            }};
    Result<NodeImages::Image> image = co_await images_.pull(request, std::move(stop));
    cause_ = {};
    if (!image.ok() && image.error().code() == registry::kDigestGone && !request.pinned_digest.empty())
      cause_ = {TaskCause::Kind::kDigestGone, request.config.image};
    if (!image.ok()) co_return from_outside(image.error());

    HookOutput output{.container = input.container};
    output.container->layers = std::move(image->layers);
    output.container->process = std::move(image->process);
    co_return output;
  }

  TaskEvent failure_event(const Error& error) const override {
    return event::with_cause(driver_failure(error), cause_);
  }

 private:
  const TaskHookContext context_;
  NodeImages& images_;
  TaskCause cause_;  // of the last failure
};

}  // namespace

std::unique_ptr<TaskHook> make_image_hook(const TaskHookContext& context, const TaskInput& input, NodeImages* images) {
  if (images == nullptr || !input.is_container()) return nullptr;
  return std::make_unique<ImageHook>(context, *images);
}

}  // namespace steppe::client
