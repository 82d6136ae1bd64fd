#pragma once

#include <deque>
#include <functional>
#include <string>

#include "agent/changes/recorder.h"
#include "agent/schema/changes.pb.h"
#include "init/base/log.h"

namespace steppe::changes {

// The records of an agent that is no server. They wait in memory until a server has them on its disk. Loop thread only.
class NodeLedger final : public Ledger {
 public:
  static constexpr size_t kMostWaiting = 2000;  // Refusals take half of that at most.

  struct Node {
    std::string id;  // is empty while it is not known
    Secret secret;
  };

  // `loop` and `servers` outlive it.
  NodeLedger(io::Loop& loop, endpoint::Caller& servers, log::Logger logger, std::function<Node()> node)
      : loop_(loop), servers_(servers), logger_(std::move(logger)), node_(std::move(node)) {}

  void name(schema::ChangeDraft&) override {}
  void add(schema::ChangeDraft& draft) override;
  bool settles_at_once() const override { return !is_failing_; }
  io::Task<void> settle() override;

  io::Task<void> run(std::stop_token stop);

 private:
  struct Waiting {
    schema::ChangeDraft draft;
    MonoTime since;
  };

  io::Task<Result<>> report(std::stop_token stop);

  io::Loop& loop_;
  endpoint::Caller& servers_;
  const log::Logger logger_;
  const std::function<Node()> node_;
  std::deque<Waiting> waiting_;
  uint64_t dropped_ = 0;
  bool is_failing_ = false;
  io::Event added_{loop_}, reported_{loop_};
};

}  // namespace steppe::changes
