#pragma once

#include "agent/server/volumes/move_link.h"

namespace steppe::server {

// Carries one pass of agent/volumes/archive/mirror.h between the nodes of a move, which cannot dial each other.
class MirrorPass {
 public:
  explicit MirrorPass(const MoveLink& link) : link_(link), id_(Uuid::random(link.context.core.rng).text()) {}

  // Fails before anything is sent if a file cannot move, or the target lacks room.
  MoveLink::Done run(const char* step);
  uint64_t sent_bytes() const { return sent_bytes_; }
  const schema::MoveAnswer& listed() const { return listed_; }

 private:
  MoveLink::Done order(MoveLink::End end, const char* verb, schema::MoveAnswer& answer,
                       schema::MirrorBatch batch = {}) const;
  MoveLink::Done send(const schema::MirrorBatch& wanted);

  const MoveLink& link_;
  const std::string id_;
  schema::MoveAnswer listed_;
  uint64_t sent_bytes_ = 0;
};

}  // namespace steppe::server
