#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"

namespace steppe::schema {
class AllocChangesReply;
class AllocChangesRequest;
}  // namespace steppe::schema

namespace steppe::server {

// How long a node's next look at its allocs is put off. Nothing is put off until a server has sent news to nodes faster
// than kPerSecond, by more than kBurst. From then on each answer carries more allocs instead.
class FeedPace {
 public:
  static constexpr int kPerSecond = 100, kBurst = 200;
  static constexpr Duration kLongest = std::chrono::seconds(2);

  void count_answer(MonoTime now);
  Duration delay(MonoTime now) const;

 private:
  Duration backlog_at(MonoTime now) const;

  MonoTime counted_at_;
  Duration backlog_{};
};

// Node.AllocChanges: tells a node what has changed in its list of allocs, with the allocs themselves and each job once.
// What the node itself reports does not wake it.
class AllocFeed {
 public:
  explicit AllocFeed(Core& core) : core_(core) {}
  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  io::Task<endpoint::Outcome<>> changes(const schema::AllocChangesRequest& request, const endpoint::Call& call,
                                        schema::AllocChangesReply& reply);

  Core& core_;
  FeedPace pace_;
};

}  // namespace steppe::server
