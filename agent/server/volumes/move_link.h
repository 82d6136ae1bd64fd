#pragma once

#include <string>

#include "agent/server/volumes/volume_context.h"
#include "agent/volumes/moves.h"

namespace steppe::server {

// Tells whether a node's error may pass by itself, as when its agent restarts.
bool is_passing(const Error& error);

// Calls the two nodes of one move. Errors name the node. Loop thread.
struct MoveLink {
  using Done = io::Task<endpoint::Outcome<>>;
  enum class End : uint8_t { kSource, kTarget };

  VolumeContext& context;
  schema::VolumeMove move;
  std::stop_token stop;
  std::function<void(const char* step, uint64_t done_bytes, uint64_t total_bytes)> report = {};
  // Takes an order to a node, if the orders belong to a standby copy and not to a move.
  std::function<Done(std::string node_id, schema::MoveOrder order, schema::MoveAnswer& answer)> deliver = {};

  const std::string& node_id(End end) const {
    return end == End::kSource ? move.source_node_id() : move.target_node_id();
  }
  Done call(endpoint::Method method, const endpoint::Message& request, endpoint::Message& reply,
            Duration limit = kNodeCallLimit) const;
  Done order(End end, const char* verb, schema::MoveAnswer& answer, schema::MoveOrder details = {}) const;
  // Sets the answer's state also when it fails, and calls no node that is down.
  Done inspect(End end, schema::MoveAnswer& answer) const;
  // Lets both nodes work at the same time.
  Done side_by_side(Done first, Done second) const;
};

}  // namespace steppe::server
