#pragma once

#include <functional>
#include <memory>

#include "agent/endpoint/caller.h"
#include "agent/endpoint/identity.h"

namespace steppe::schema {
class ChangeDraft;
}

// The first server that a call reaches makes its record, and tells the agents behind it so. A node makes one only for
// what it answers without a server. So no node can hide a change to the cluster, and no call has two records.
namespace steppe::changes {

// Where an agent's records go. Loop thread only.
class Ledger {
 public:
  virtual ~Ledger() = default;

  // Turns the draft's ids into names. It is called before the call, which may delete what they name.
  virtual void name(schema::ChangeDraft& draft) = 0;
  // It may change the draft. Moving one would go through reflection, as these messages are compiled for size.
  virtual void add(schema::ChangeDraft& draft) = 0;
  // Whether an answer should wait for settle(). It should not in a burst of changes, whose rate that would halve.
  virtual bool settles_at_once() const = 0;
  // Returns when what was added is on a server's disk, or after a second.
  virtual io::Task<void> settle() = 0;
};

class Repeats;

// Makes the records of one agent. Its callers may be used on any loop's thread.
class Recorder {
 public:
  // Everything handed in outlives it. `serves` says whether this agent is a server now, and `ledger` gives the one for that.
  Recorder(io::Loop& loop, const endpoint::Resolver& resolver, std::function<bool()> serves,
           std::function<Ledger&()> ledger);
  ~Recorder();

  // Stands before the Router, and records while this agent is a server.
  std::unique_ptr<endpoint::Caller> at_entrance(endpoint::Caller& router);
  // Stands before the Dispatcher, and records what no server has.
  std::unique_ptr<endpoint::Caller> at_handlers(endpoint::Caller& dispatcher);

  // Records the counts of repeats each minute, and at the stop.
  io::Task<void> run(std::stop_token stop);

 private:
  class RecordingCaller;
  class RecordingStream;
  struct Pending;

  Pending begin(endpoint::Method method, const endpoint::Message& request, const endpoint::CallContext& context);
  void describe(Pending& pending, const endpoint::Asking& asking);
  void identify(Pending& pending, const endpoint::Asking& asking);
  // These return whether the answer should wait for the ledger.
  bool note_reply(Pending& pending, const endpoint::Message& reply);
  bool note_failure(Pending& pending, const endpoint::Failure& failure);
  bool note(schema::ChangeDraft& draft);

  io::Loop& loop_;
  const endpoint::Resolver& resolver_;
  const std::function<bool()> serves_;
  const std::function<Ledger&()> ledger_;
  const std::unique_ptr<Repeats> repeats_;
  io::Event repeating_{loop_};
};

}  // namespace steppe::changes
