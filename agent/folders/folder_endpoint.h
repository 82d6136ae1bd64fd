#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/monitoring/conditions/monitor.h"
#include "agent/schema/folders.pb.h"
#include "agent/server/jobs/job_endpoint.h"

namespace steppe::folders {

// The Folder.* methods. Each takes many objects, and judges each by the caller's rights on it.
class FolderEndpoint {
 public:
  // The references outlive it.
  FolderEndpoint(server::Core& core, conditions::Monitor& monitor, endpoint::Caller& nodes);
  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  using Request = schema::FolderRequest;

  // folder_endpoint.cc
  Done begin(const Request& request, const endpoint::Call& call);
  Done plan(const Request& request, const endpoint::Call& call, schema::FolderReply& reply);
  Done wait(const Request& request, const endpoint::Call& call, schema::FolderReply& reply);
  // Judges the jobs that have no verdict yet or are waiting, and stores the outcomes that have changed.
  Done observe(const Request& request, const endpoint::Call& call, schema::FolderReply& reply);

  // folder_writes.cc
  Done apply(const Request& request, const endpoint::Call& call, schema::FolderReply& reply);
  Done submit(const Request& request, const schema::FolderObject& object, const endpoint::Call& call,
              schema::FolderVerdict& verdict);

  server::Core& core_;
  conditions::Monitor& monitor_;
  server::JobEndpoint jobs_;
};

}  // namespace steppe::folders
