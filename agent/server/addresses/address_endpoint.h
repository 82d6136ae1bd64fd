#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"

namespace steppe::addresses {

// The methods Address.*. Lives as long as the dispatcher that it registered with.
class AddressEndpoint {
 public:
  AddressEndpoint(server::Core& core, endpoint::Caller& nodes) : core_(core), nodes_(nodes) {}
  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  using Done = io::Task<endpoint::Outcome<>>;

  Done list(const schema::EmptyRequest& request, const endpoint::Call& call, schema::AddressListReply& reply);
  Done add(const schema::AddressAddRequest& request, const endpoint::Call& call, schema::AddressReply& reply);
  Done remove(const schema::AddressRemoveRequest& request, const endpoint::Call& call, schema::AddressReply& reply);
  Done report(const schema::AddressReportRequest& request, const endpoint::Call& call,
              schema::AddressReportReply& reply);
  Done check_unused(std::string address, std::vector<std::string> node_ids, std::stop_token stop);

  server::Core& core_;
  endpoint::Caller& nodes_;
};

}  // namespace steppe::addresses
