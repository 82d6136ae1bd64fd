#pragma once

#include <map>
#include <set>
#include <string>

#include "agent/server/volumes/move_link.h"
#include "agent/server/volumes/move_rules.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {

// Plans the moves of volumes: each operation gathers the facts for move_rules.h, and takes one step. Loop thread.
class Mover final : public DataPlanner {
 public:
  explicit Mover(VolumeContext& context) : context_(context), core_(context.core) {
    core_.data.add(*this, {tables::kVolumeMoves});
  }

  void begin_term() override { progress_.clear(); }
  DataPlan plan(const state::Snapshot& snapshot, const std::string& key) override;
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

  Done advance(schema::VolumeMove move, std::stop_token stop);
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
  std::map<std::string, Progress> progress_;  // of the moves with work left, by their keys.
};

}  // namespace steppe::server
