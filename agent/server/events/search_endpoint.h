#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"

namespace steppe::server {

// The Search.* methods: ids by their beginning, and names by any part of them.
class SearchEndpoint {
 public:
  explicit SearchEndpoint(Core& core) : core_(core) {}
  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  using Call = endpoint::Call;

  Done by_prefix(const schema::SearchRequest& request, const Call& call, schema::SearchReply& reply);
  Done by_part(const schema::FuzzySearchRequest& request, const Call& call, schema::FuzzySearchReply& reply);

  Core& core_;
};

}  // namespace steppe::server
