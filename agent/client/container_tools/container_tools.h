#pragma once

#include <map>
#include <string>

#include "agent/client/client.h"
#include "agent/client/container_tools/volume_sizes.h"
#include "agent/client/containers/container_host.h"
#include "agent/endpoint/dispatcher.h"
#include "agent/fetch/registry/image_store.h"

namespace steppe::client {

// What the methods of this folder share. It outlives their calls. Loop thread of the client.
struct ContainerTools {
  Client& client;
  ContainerHost& host;
  std::string program;  // the agent's own
  UserRules users;
  bool remote_exec = true;
  Duration sweep_interval;

  // The containers that `alloc debug` has started in the place of failed ones, by session.
  std::map<std::string, TaskInput> stand_ins = {};
  std::unique_ptr<VolumeSizes> volume_sizes = std::make_unique<VolumeSizes>(client.loop());

  void serve(endpoint::Dispatcher& dispatcher);
  // Removes what was kept of ended tasks once it is no longer wanted.
  io::Task<void> sweep(std::stop_token stop);

  // Both check the caller's rights. The pointers are valid until the next wait.
  endpoint::Outcome<AllocRunner*> find_alloc(const std::string& id, const endpoint::Call& call);
  endpoint::Outcome<TaskRunner*> find_task(const std::string& alloc_id, const std::string& task,
                                           const endpoint::Call& call);
  // 503 until the agent knows all its tasks.
  endpoint::Outcome<> require_settled() const;
  // An id that holds images and containers as an allocation's does. The next agent removes what is left under it.
  std::string new_holder() const;
};

// Whether the client is still taking over tasks from the agent before it.
bool is_recovering(const Client& client);

// The namespace of a write. 403 unless the caller has a right in it.
endpoint::Outcome<std::string> namespace_of(const std::string& named, const endpoint::Call& call);

void serve_images(endpoint::Dispatcher& dispatcher, ContainerTools& tools);    // image_endpoint.cc
void serve_tag_lookups(endpoint::Dispatcher& dispatcher, ContainerTools& tools);  // tag_endpoint.cc
void serve_volumes(endpoint::Dispatcher& dispatcher, ContainerTools& tools);   // volume_endpoint.cc
void serve_sessions(endpoint::Dispatcher& dispatcher, ContainerTools& tools);  // session_endpoint.cc

}  // namespace steppe::client
