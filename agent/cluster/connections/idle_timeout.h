#pragma once

#include <optional>

#include "init/base/clock.h"

// Finds out whether a proxy, load balancer or NAT ends an edge node's idle connection. Pure.
namespace steppe::connections {

// The pauses in one connection's traffic.
class Pauses {
 public:
  explicit Pauses(MonoTime opened = {}) : last_traffic_(opened) {}

  void note_sent(MonoTime now);
  void note_received(MonoTime now);
  // The other end has closed or reset the connection. Later calls and traffic are ignored.
  void note_end(MonoTime now);

  Duration survived() const { return survived_; }  // the longest pause after which the peer was heard
  Duration unanswered() const { return unanswered_; }  // the idle time since the peer was last heard
  bool ended_in_it() const { return ended_in_it_; }  // the connection ended during that pause, not after it

 private:
  MonoTime last_traffic_;
  Duration survived_{}, unanswered_{};
  bool ended_ = false, ended_in_it_ = false;
};

// An end is suspect if it comes in or after a pause that the connection had never survived, and the next connection
// succeeds at once. Two suspect ends in a row, after about the same pause, are an idle timeout:
//
//   the connection ended    the timeout is           the node pings after
//   during the pause        that pause               85 % of it
//   after it                shorter than the pause   half of it, and halves again if that is not enough
//
// A connection that lasted a day starts the search again, because the node may be on another network by now.
class IdleTimeout {
 public:
  void note_connected(MonoTime now);
  void note_ended(const Pauses& pauses, MonoTime now);

  // Zero: no timeout is known.
  Duration ping_interval() const { return ping_interval_; }

 private:
  MonoTime connected_at_, ended_at_;
  std::optional<Pauses> last_;  // of a suspect end that waits for the next connection
  Duration suspected_{};  // the pause of the suspect end before it
  Duration ping_interval_{};
};

}  // namespace steppe::connections
