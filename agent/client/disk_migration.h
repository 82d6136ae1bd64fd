#pragma once

#include <functional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "agent/client/client_context.h"
#include "agent/endpoint/dispatcher.h"

// `ephemeral_disk { migrate = true }` between nodes. The servers tell the new alloc's node a token; with that it asks the old
// one's node for piece after piece, through the servers, as nodes only dial. The old node answers once the tasks have ended.
namespace steppe::client {

class Client;

struct DiskFetch {
  std::string previous;  // the alloc on the other node
  std::string token;
  std::vector<std::string> tasks;
  Bytes size;  // of the ephemeral_disk; more is taken while that leaves half of the node's free space
};

// Makes a directory for `previous` on this node, as if it had run here, and gives how much that holds. After an error there
// is none. The other node may be silent for ClientContext::disk_patience at a time.
io::Task<Result<Bytes>> fetch_disk(ClientContext& context, DiskFetch what, std::stop_token stop);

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
};

}  // namespace steppe::client
