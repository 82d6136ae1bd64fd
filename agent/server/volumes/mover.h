#pragma once

#include <map>
#include <string>

#include "agent/schema/backups.pb.h"
#include "agent/server/volumes/volume_context.h"

// The leader moves a host volume by copying it to a new volume of the same name on another node.
//
//   move       source    target     what happens
//   running    moving    incoming   the source's allocations are stopped; its files are copied, then compared
//   complete   moved     usable     one commit, with the sticky claims. The source is deleted only if that was asked for
//   failed     usable    incoming   the target is deleted
//
// So at most one of the two is ever usable, and the source is only read. Progress is on the target's disk: each attempt
// asks for it, and any agent may die in between.
namespace steppe::server {

inline constexpr const char *kMoveRunning = "running", *kMoveComplete = "complete", *kMoveFailed = "failed";

// Whether a node's error may pass by itself, as when its agent restarts.
bool is_passing(const Error& error);

class Mover {
 public:
  explicit Mover(VolumeContext& context) : context_(context), core_(context.core) {}

  // Spawns the work on each move that has some left.
  void resume(io::Scope& duties, const std::stop_token& stop);
  void add_progress(schema::VolumeMove& move) const;
  // Makes the source usable again.
  io::Task<endpoint::Outcome<>> fail(schema::VolumeMove move, std::string why);

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  struct Attempt;

  io::Task<void> drive(std::string source_id, std::stop_token stop);
  Done try_once(schema::VolumeMove move, std::stop_token stop);
  Done make_target(Attempt& attempt);
  Done stop_users(Attempt& attempt);
  Done copy(Attempt& attempt);
  Done compare(Attempt& attempt);
  Done switch_over(const Attempt& attempt);
  Done delete_leftover(schema::VolumeMove move, std::stop_token stop);

  // Fails once the move has been cancelled.
  Result<> report(const Attempt& attempt, const char* step, uint64_t done_bytes = 0);
  Done call(endpoint::Method method, const endpoint::Message& request, endpoint::Message& reply, std::stop_token stop);

  VolumeContext& context_;
  Core& core_;
  std::map<std::string, schema::VolumeMove> progress_;  // of the moves that are being driven
};

}  // namespace steppe::server
