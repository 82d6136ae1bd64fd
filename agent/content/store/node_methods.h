#pragma once

#include <map>

#include "agent/content/store/deltas.h"
#include "agent/content/store/parts.h"
#include "agent/content/store/pin_keeper.h"

namespace steppe::content {

// Gives nodes the content that their jobs name, and keeps what they have pulled from outside. Loop thread only.
//
// For a file of an outside registry that the store lacks, the leader gives one node the turn. That node downloads the
// file by its own route and credentials, and sends it here, while the others wait. A turn that is not prolonged ends.
// An edge node gets no turn: it waits for the node that PinKeeper has asked.
class NodeMethods {
 public:
  NodeMethods(StoreParts& parts, PinKeeper& pins)
      : parts_(parts), core_(parts.core), pins_(pins), deltas_(parts.files) {}
  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  using Call = endpoint::Call;
  using Done = io::Task<endpoint::Outcome<>>;
  struct Turn {
    std::string node_id;
    MonoTime until;
  };

  Done fetch(const schema::ContentReadRequest& request, const Call& call, schema::ContentReadReply& reply);
  Done keep(const schema::ContentKeepRequest& request, const Call& call, schema::ContentKeepReply& reply);

  endpoint::Outcome<> resolve_tag(const schema::ContentReadRequest& request, schema::ContentReadReply& reply);
  bool needs(const state::Snapshot& snapshot, const state::NodeView& node, const std::string& space,
             const std::string& digest);
  io::Task<bool> has_room_for_pull(uint64_t size);
  Done claim(const schema::ContentKeepRequest& request, std::stop_token stop, schema::ContentKeepReply& reply);
  Done take_piece(const schema::ContentKeepRequest& request, schema::ContentKeepReply& reply);
  Done write_row(const schema::ContentKeepRequest& request, uint64_t size, std::stop_token stop);

  StoreParts& parts_;
  server::Core& core_;
  PinKeeper& pins_;
  Deltas deltas_;
  std::map<std::string, MonoTime>
      needed_until_;  // by node and blob_key(), so that no piece reads the node's jobs again
  std::map<std::string, Turn> turns_;  // by blob_key()
};

}  // namespace steppe::content
