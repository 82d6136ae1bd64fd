#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "agent/lib/pace/pace.h"
#include "agent/raft/types.h"

namespace steppe::raft {

// A member's election timeout, and the exchange of paces with its peers. Pure.
//
// The engine counts a fixed number of ticks for an election, a quorum check and a handover. A longer timeout therefore
// means that only some of the ticks count.
//
// A member that is slow, or whose election has failed, probes its peers. A probe and its answer carry the sender's
// pace and measure a round trip. Quick members send none, and earlier releases ignore them.
class Timing {
 public:
  // `pace` outlives this. `usual` is the timeout on quick hardware.
  Timing(pace::Pace& pace, Duration usual) : pace_(pace), usual_(usual) {}

  Duration election_timeout(MonoTime now) const;
  // Call it once for each tick.
  bool tick_counts(MonoTime now);
  // A candidate or a leader has heard no quorum in time: the timeout doubles, and shrinks again as a Peak does.
  void back_off(MonoTime now);

  // The frame for all peers, if one is due.
  std::optional<std::string> take_probe(MonoTime now);
  // Takes a frame of kind kProbe or kProbeAnswer, with any content. Returns the answer to a probe.
  std::optional<std::string> receive(PeerId from, std::string_view frame, MonoTime now);
  pace::Readings readings_of(PeerId peer, MonoTime now) const;

  // Whether the timeout has doubled, halved or become the usual one since this was last true.
  bool take_news(MonoTime now);

 private:
  struct Report {
    pace::Readings readings;
    MonoTime at;
  };

  pace::Pace& pace_;
  const Duration usual_;
  pace::Peak backoff_;
  Duration credit_{};  // Each tick adds `usual_`, and one that counts costs the timeout.
  Duration announced_ = usual_;
  MonoTime next_probe_;
  std::map<PeerId, Report> reports_;
};

}  // namespace steppe::raft
