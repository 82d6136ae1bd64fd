#pragma once

#include <string>
#include <string_view>

namespace steppe::schema {
class Job;
class Service;
class Task;
class TaskGroup;
}  // namespace steppe::schema

// What a service's `connect` block adds to its group.
namespace steppe::model {

inline constexpr std::string_view kSidecarDriver = "connect";
inline constexpr std::string_view kSidecarSuffix = "-sidecar-proxy";  // of the service that a sidecar registers

// Removes the sidecar tasks that Steppe or Nomad has added, and Nomad's constraints on the CNI plugins of its bridge.
void remove_sidecars(schema::Job* job);

// Gives each service with a `sidecar_service` its task and its port, and each exposed check its port and path. Sidecars
// that the job came with are made anew. `job` is canonical, and stays so. Idempotent.
void add_sidecars(schema::Job* job);

// The label of the port that its sidecar takes connections on.
std::string sidecar_port_label(const schema::Service& service);
// The service that the task is the sidecar of; null when there is none.
const schema::Service* service_of_sidecar(const schema::TaskGroup& group, const schema::Task& task);

// Whether a Connect service of the group has that name. What only a node can fill in stands for any text.
bool offers_by_connect(const schema::TaskGroup& group, std::string_view name);

}  // namespace steppe::model
