#include "agent/client/alloc_hooks/image_use_hook.h"

#include <algorithm>

#include "agent/client/context/task_group.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "drivers/api/container_config.h"

namespace steppe::client {
namespace {

class ImageUseHook final : public AllocHook {
 public:
  ImageUseHook(std::string alloc_id, NodeImages& images) : id_(std::move(alloc_id)), images_(images) {}

  io::Task<void> release() override { return images_.release_images(id_); }

 private:
  const std::string id_;
  NodeImages& images_;
};

}  // namespace

std::unique_ptr<AllocHook> make_image_use_hook(const AllocInput& input, NodeImages* images) {
  const auto is_container = [](const schema::Task& task) { return drivers::is_container_driver(task.driver()); };
  if (images == nullptr || std::ranges::none_of(group_of(*input.alloc)->tasks(), is_container)) return nullptr;
  return std::make_unique<ImageUseHook>(input.alloc->id(), *images);
}

}  // namespace steppe::client
