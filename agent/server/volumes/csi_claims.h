#pragma once

#include <map>
#include <set>
#include <string>

#include "agent/server/volumes/volume_context.h"
#include "init/io/backoff.h"
#include "init/io/scope.h"

// A claim is an allocation's right to mount a CSI volume. It is committed before anything is attached, and it excludes
// clashing claims (volumes::clash) in every state, until it is removed.
//
//   state      event                                            next
//   (none)     the node asks, and no claim clashes              attaching; held where no controller attaches
//   attaching  the controller has published the volume          held: only now the node gets its answer
//   either     the allocation has ended, and its node confirms  detaching
//              that the volume is not mounted for it
//   either     the node is down, all of its claims have ended,  detaching
//              and a controller attaches
//   either     `volume detach`                                  detaching
//   detaching  the controller has unpublished the volume, or    (none)
//              has no need to
//
// A node that is silent may still be writing, so time alone releases nothing. A node's confirmation counts only for the
// generation that it was asked about: a task that is restarted meanwhile claims anew. A node with a detaching claim gets no
// other: attaching the volume again would let the old writer back in.
namespace steppe::server {

class CsiClaims {
 public:
  explicit CsiClaims(VolumeContext& context) : context_(context), core_(context.core) {}

  // A volume on one node.
  struct Place {
    std::string space, volume, node;
    friend auto operator<=>(const Place&, const Place&) = default;
  };

  // kUnavailable: not yet, and the message says for what it waits.
  io::Task<endpoint::Outcome<>> claim(Place place, std::string alloc_id, schema::VolumeRequest request,
                                      schema::CSIClaimReply& reply, io::Deadline deadline);

  // On whose word a node has stopped writing. kOperator takes the place of the node's, kForce of the controller's too.
  enum class Word : uint8_t { kNode, kOperator, kForce };
  // Releases the claims of allocations that have ended. An error says for what one of them waits.
  io::Task<endpoint::Outcome<>> release(Place place, Word word, io::Deadline deadline);

  // For the leader: starts release() for what is due. It reads the volumes that have changed or have such a claim.
  io::Task<Result<>> release_due(DutyPass& pass);
  // A volume has changed.
  void note_change();
  void note_ended_alloc(const state::Snapshot& snapshot, const std::string& alloc_id);
  // What failed may work now: a node or a plugin has changed.
  void retry_now();

 private:
  endpoint::Outcome<> admit(schema::CSIVolume& volume, const Place& place, const std::string& alloc_id,
                            const schema::VolumeRequest& request);
  io::Task<endpoint::Outcome<>> attach(Place place, schema::CSIClaimReply& reply, std::stop_token stop);
  io::Task<endpoint::Outcome<>> unmount(Place place, Word word, std::stop_token stop);
  io::Task<endpoint::Outcome<>> detach(Place place, Word word, std::stop_token stop);
  io::Task<void> try_release(Place place, std::stop_token stop);

  struct Retry {
    io::Backoff backoff;
    MonoTime at = {};
  };
  VolumeContext& context_;
  Core& core_;
  std::set<Place> releasing_;
  std::map<Place, Retry> retries_;
  std::set<std::string> noted_;  // keys of the volumes that may have a claim to release
  MonoTime look_at_;  // when release_due() next reads the volumes
};

// For people: why a claim is not released though its allocation is over, and what to do. "" for a claim that is in use.
std::string claim_waits_for(const state::Snapshot& snapshot, const schema::CSIVolume& volume,
                            const schema::CSIClaim& claim);

}  // namespace steppe::server
