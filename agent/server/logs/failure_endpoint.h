#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"

namespace steppe::server {

// Stores and lists the last lines of failed tasks. They outlive their allocation, job and node. Loop thread.
class FailureEndpoint {
 public:
  static constexpr size_t kMostOfJob = 20, kMostOfCluster = 1000;
  static constexpr Duration kLifetime = std::chrono::days(7);

  explicit FailureEndpoint(Core& core) : core_(core) {}

  void add_methods(endpoint::Dispatcher& dispatcher);
  // While this server leads, erases the oldest rows beyond the limits.
  io::Task<void> run(std::stop_token stop);

 private:
  using Done = io::Task<endpoint::Outcome<>>;

  Done report(const schema::TaskFailureReport& request, const endpoint::Call& call, schema::GenericReply& reply);
  Done list(const schema::TaskFailureListRequest& request, const endpoint::Call& call,
            schema::TaskFailureListReply& reply);
  Done trim(DutyPass& pass);

  Core& core_;
  size_t stored_since_trim_ = 0;
};

}  // namespace steppe::server
