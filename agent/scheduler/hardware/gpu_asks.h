#pragma once

#include <string>

namespace steppe::schema {
class Node;
class NodeDeviceResource;
class RequestedDevice;
class Task;
}  // namespace steppe::schema

// What a task asks of a GPU beyond its name and attributes. Pure.
namespace steppe::scheduler {

// Returns what the task's image needs of NVIDIA's driver and the group lacks, or "". The node has the last word: it
// also knows the variables that templates set, and images that are not pinned.
std::string unmet_by_driver(const schema::Task& task, const schema::NodeDeviceResource& group);

// Returns `ask` without its constraints on `${device.ids}`, which differs between the nodes of a class.
schema::RequestedDevice without_card_ids(const schema::RequestedDevice& ask);
// Returns `ask` with the ids of the cards that it names by their indexes. Indexes count the GPUs that the request's
// name matches, in the order of their PCI addresses, as nvidia-smi does.
schema::RequestedDevice with_card_ids(const schema::RequestedDevice& ask, const schema::Node& node);

}  // namespace steppe::scheduler
