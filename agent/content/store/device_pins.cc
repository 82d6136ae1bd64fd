#include "agent/content/store/device_pins.h"

#include <algorithm>
#include <tuple>

#include "agent/fetch/registry/reference.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/model/image_pins.h"
#include "agent/model/pinned_image.h"
#include "agent/server/content/pull_task.h"
#include "agent/server/core/namespace_rules.h"
#include "agent/state/edge/edge_nodes.h"

namespace steppe::content {
namespace {

constexpr size_t kMaxFetchingNodes = 3;

// Decodes each version of a job once for each architecture.
class PinList {
 public:
  explicit PinList(const state::Snapshot& snapshot) : snapshot_(snapshot) {}

  void add_device(const state::NodeView& device) {
    const std::string architecture(state::node_attribute(device, "cpu.arch"));
    for (const state::AllocView& alloc : snapshot_.allocs_by_node(device.id())) {
      const auto latest = alloc.client_terminal() ? std::nullopt : snapshot_.job(alloc.ns(), alloc.job_id());
      if (!latest || latest->stop()) continue;

      const auto is_new = [&](uint64_t version) {
        return seen_.emplace(alloc.ns(), alloc.job_id(), version, architecture).second;
      };
      if (is_new(latest->version())) add_job(latest->decode(), architecture);
      if (is_new(alloc.job().version())) add_job(alloc.job().decode(), architecture);
    }
  }

  std::vector<DevicePin> take() { return std::move(pins_); }

 private:
  void add_job(const schema::Job& job, const std::string& architecture) {
    for (const schema::TaskGroup& group : job.task_groups()) {
      for (const schema::Task& task : group.tasks()) {
        const std::string image = task.has_image_pin()
                                      ? task.image_pin().image() + "@" + task.image_pin().digest()
                                      : model::with_fixed_variables(job, group, task, model::image_of(task));
        const Result<registry::Reference> name = registry::Reference::parse(image);
        if (!name.ok() || name->digest.empty() || name->host == kRegistryHost) continue;

        pins_.push_back({job.namespace_(), name->host + "/" + name->repository, name->digest, architecture,
                         pull_task_of(job, group, task, image).task});
      }
    }
  }

  const state::Snapshot& snapshot_;
  std::set<std::tuple<std::string, std::string, uint64_t, std::string>> seen_;
  std::vector<DevicePin> pins_;
};

}  // namespace

std::vector<DevicePin> pins_of_device(const state::Snapshot& snapshot, const state::NodeView& device) {
  PinList list(snapshot);
  list.add_device(device);
  return list.take();
}

std::vector<DevicePin> pins_of_all_devices(const state::Snapshot& snapshot) {
  PinList list(snapshot);
  snapshot.each_node(NodeId(), state::Order::kForward, [&](const state::NodeView& node) {
    if (state::is_edge(node)) list.add_device(node);
    return true;
  });
  return list.take();
}

std::vector<std::string> nodes_to_fetch(const state::Snapshot& snapshot, const DevicePin& pin,
                                        const std::set<std::string>& preferred) {
  std::vector<std::string> ids;
  snapshot.each_node(NodeId(), state::Order::kForward, [&](const state::NodeView& node) {
    const bool is_preferred = preferred.contains(std::string(node.name()));
    if (ids.size() >= kMaxFetchingNodes && !is_preferred) return true;

    if (node.status() == state::NodeStatus::kReady && !state::is_edge(node) &&
        !state::node_attribute(node, "driver." + pin.task.driver()).empty() &&
        server::namespace_admits_pool(snapshot, pin.space, std::string(node.pool())))
      ids.insert(is_preferred ? ids.begin() : ids.end(), node.id().text());
    return true;
  });

  ids.resize(std::min(ids.size(), kMaxFetchingNodes));
  return ids;
}

}  // namespace steppe::content
