#pragma once

#include <string>
#include <vector>

#include "agent/client/link/alloc_list.h"
#include "agent/endpoint/caller.h"

namespace steppe::bench {

// Follows a node's allocs with the calls of a real client, and reports each as started or stopped at once. Thousands of
// these share the processors with the servers, so the jobs are received and not decoded.
class InstantTasks {
 public:
  // An application also reads a variable by its identity, and registers a service.
  enum class Kind : uint8_t { kPlain, kApplication };

  InstantTasks(io::Loop& loop, endpoint::Caller& servers, std::string node_id, std::string secret, Kind kind);

  io::Task<void> run(std::stop_token stop);

 private:
  endpoint::CallContext context() const;
  template <class Request>
  Request from_this_node() const;

  io::Task<Result<>> read_all();
  io::Task<Result<>> follow();
  io::Task<Result<>> read_variable(const schema::Allocation& alloc);
  io::Task<Result<>> start_applications(const std::vector<std::string>& reports);
  io::Task<Result<>> fetch_and_report(std::vector<std::string> ids, std::vector<std::string> reports);

  io::Loop& loop_;
  endpoint::Caller& servers_;
  const std::string node_id_, secret_;
  const Kind kind_;
  std::stop_token stop_;
  client::AllocList list_;
};

}  // namespace steppe::bench
