#include "agent/client/devices/cluster_profiles.h"

#include <format>

#include "agent/endpoint/caller.h"
#include "agent/endpoint/node_variable.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/tenancy.pb.h"

namespace steppe::client {
namespace {

// Returns the index of the answer.
io::Task<Result<uint64_t>> read_profiles(ClusterProfiles* how, std::string token, uint64_t index,
                                         std::stop_token stop) {
  schema::VariableWatchRequest request;
  request.mutable_query()->set_region(how->region);
  request.mutable_query()->set_min_query_index(index);
  schema::VariableAsk& ask = *request.add_asks();
  ask.set_namespace_(std::string(endpoint::kGpuProfilesSpace));
  ask.set_path(std::string(endpoint::kGpuProfilesPath));
  const endpoint::CallContext as_node{
      .home = &how->loop,
      .token = Secret(std::move(token)),
      .peer = {.role = endpoint::CertificateRole::kClient},
      .deadline = io::Deadline::in(how->loop, std::chrono::minutes(6), std::move(stop))};
  auto reply = co_await how->servers.call<endpoint::Method::kVariablesWatch>(request, as_node);
  if (!reply.ok()) co_return Error(reply.error());
  if ((*reply)->found_size() != 1 || (*reply)->found(0).denied())
    co_return Error(Code::kDenied, "the servers do not let nodes read them");
  std::map<std::string, std::string> lines;
  for (const schema::Variable& variable : (*reply)->found(0).variables())
    lines.insert(variable.items().begin(), variable.items().end());
  how->devices.set_cluster_profiles(std::move(lines));
  co_return (*reply)->meta().index();
}

}  // namespace

io::Task<void> follow_cluster_profiles(ClusterProfiles how, std::stop_token stop) {
  uint64_t index = 0;
  bool failing = false;
  while (how.devices.wants_cluster_profiles() && !stop.stop_requested()) {
    if (const schema::Node* node = how.node()) {
      std::string token = std::format("{}{}/{}", endpoint::kNodeTokenPrefix, node->id(), node->secret_id());
      const Result<uint64_t> read = co_await read_profiles(&how, std::move(token), index, stop);
      if (!read.ok() && !failing && !stop.stop_requested())
        how.logger.warn("the cluster's GPU profiles cannot be read; keeping the last ones", {{"error", read.error()}});
      failing = !read.ok();
      index = read.value_or(0);
    }
    (void)co_await io::sleep_for(how.loop, std::chrono::seconds(failing ? 10 : 1), stop);
  }
}

}  // namespace steppe::client
