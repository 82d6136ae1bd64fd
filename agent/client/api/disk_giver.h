#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "agent/endpoint/dispatcher.h"

namespace steppe::client {

class Client;
class DiskSourcePass;

// The method Allocations.DiskPiece. Loop thread of the client, which outlives it.
class DiskGiver {
 public:
  using Token = std::function<std::string(const std::string& node_secret, std::string_view alloc_id)>;
  DiskGiver(Client& client, Token token) : client_(client), token_(std::move(token)) {}
  void serve(endpoint::Dispatcher& dispatcher);
  io::Task<endpoint::Outcome<>> give(const schema::DiskPieceRequest& request, schema::DiskPieceReply& reply);

 private:
  Client& client_;
  Token token_;
  std::map<std::string, std::shared_ptr<DiskSourcePass>> passes_;  // by alloc; one that is taking a step is not here
};

}  // namespace steppe::client
