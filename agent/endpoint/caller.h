#pragma once

#include <memory>
#include <string>
#include <utility>

#include "agent/endpoint/failure.h"
#include "agent/endpoint/method.h"
#include "init/base/secret.h"
#include "init/io/task.h"
#include "init/io/wait.h"

namespace steppe::endpoint {

struct Listing;

// How a request reached us. In-process callers are trusted with their role as a mutually authenticated peer would be.
struct Peer {
  CertificateRole role = CertificateRole::kAnyone;
  std::string address;  // is empty for an agent's own calls, which leave no record
};

// What travels beside a request. `home` is the caller's loop: the answer comes back on its thread. `deadline` bounds the
// whole call; its stop is requested on `home`. A blocking query bounds itself by its own max_query_time as well.
struct CallContext {
  io::Loop* home = nullptr;
  Secret token;
  Peer peer;
  io::Deadline deadline = {};
  uint32_t hops = 0;  // agents that passed the call on
  bool fresh = false;  // this server has caught up for the call: it need not lead to answer it
  Listing* listing = nullptr;  // a handler in this process may put the reply's list here instead
  std::string token_digest = {};  // what a server hands a node in the place of the token (token_digest())
  std::string origin = {};  // after a hop: the address of the first agent's caller, as that agent tells it
  bool recorded = false;  // a server on its way makes the record of this call, or it needs none (agent/changes)
};

// One end of a streaming method's conversation. Used by one coroutine a direction, on the loop it was opened for.
// Messages arrive whole and in order. A bounded number waits in between: a writer ahead of its reader waits.
class Stream {
 public:
  virtual ~Stream() = default;  // closes both directions
  // Null at the orderly end. The peer's failure arrives here, once, after what it wrote before.
  virtual io::Task<Outcome<std::unique_ptr<schema::StreamReply>>> receive(io::Deadline deadline) = 0;
  // kCancelled once the peer is gone.
  virtual io::Task<Outcome<>> send(std::unique_ptr<schema::StreamReply> message, io::Deadline deadline) = 0;
  // No more is sent; the peer sees the end after what was sent.
  virtual void finish() = 0;
};

// Calls methods by their row: in process now, over RPC later. Any loop's thread.
class Caller {
 public:
  virtual ~Caller() = default;

  // `request` must be of the method's type and outlive the await.
  virtual io::Task<Outcome<std::unique_ptr<Message>>> call(Method method, const Message& request, CallContext context) = 0;
  // For rows of kind kStream. The stream belongs to context.home's thread.
  virtual io::Task<Outcome<std::unique_ptr<Stream>>> open(Method method, const Message& request, CallContext context) = 0;

  // Whether the call would be let in here, without making it: a server asks before it passes a call on to a node. `space` is
  // that of the object which the request names; empty: not known.
  virtual io::Task<Outcome<>> judge(Method, const Message&, CallContext, std::string /*space*/) { co_return Outcome<>(); }
  // False when it is known that nothing behind this caller serves the method.
  virtual bool has(Method) const { return true; }

  // The same, typed: caller.call<Method::kJobGetJob>(request, context) gives a SingleJobReply.
  template <Method M>
  io::Task<Outcome<std::unique_ptr<typename Messages<M>::Reply>>> call(const typename Messages<M>::Request& request, CallContext context) {
    using Reply = typename Messages<M>::Reply;
    auto reply = co_await call(M, request, std::move(context));
    if (!reply.ok()) co_return std::move(reply).error();
    co_return std::unique_ptr<Reply>(static_cast<Reply*>(reply->release()));
  }
};

}  // namespace steppe::endpoint
