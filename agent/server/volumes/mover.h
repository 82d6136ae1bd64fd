#pragma once

#include <map>
#include <set>
#include <string>

#include "agent/server/volumes/move_link.h"
#include "agent/server/volumes/move_rules.h"

namespace steppe::server {

// Drives the moves of volumes on the leader: it gathers the facts for move_rules.h, and takes the step. Loop thread.
class Mover {
 public:
  explicit Mover(VolumeContext& context) : context_(context), core_(context.core) {}

  // Spawns the work on each move that has some left.
  void resume(io::Scope& duties, const std::stop_token& stop);
  void add_progress(schema::VolumeMove& move) const;
  // Makes the source usable again, unless it has just been handed over.
  io::Task<endpoint::Outcome<>> fail(schema::VolumeMove move, std::string why);

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  enum class Stage : uint8_t { kBegun, kCopied, kVerified };
  struct Progress {
    std::string target_id, move_id;
    schema::VolumeMove shown = {};
    Stage stage = Stage::kBegun;
    int faults = 0;
  };

  io::Task<void> drive(std::string key, std::stop_token stop);
  io::Task<void> watch(const MoveLink& link, std::stop_source step, std::stop_token office);
  Done take_step(const MoveLink& link);
  Done make_target(const MoveLink& link);
  Done await_downloads(const MoveLink& link);
  Done copy(const MoveLink& link);
  Done stop_users(const MoveLink& link, std::set<std::string> ids);
  Done hand_over(const MoveLink& link);
  Done wait_for_group(const MoveLink& link, Stage stage);
  Done complete(const schema::VolumeMove& move, volumes::CopyState target);
  Done settle(const schema::VolumeMove& move, const MoveFacts& facts);

  VolumeContext& context_;
  Core& core_;
  std::map<std::string, Progress> progress_;  // It has the moves that are being driven, by their keys.
};

}  // namespace steppe::server
