#pragma once

#include <memory>

#include "agent/endpoint/caller.h"
#include "agent/rpc/session.h"

// Methods over a session: a channel is one call, named by its row. The caller sends a CallHead and the request; then come
// messages of one kind byte and their content, from the called side (kStream: from both).
namespace steppe::endpoint {

// Calls the agent at the other end. Loop thread of the session; `context.home` is that loop. Whatever keeps the caller
// from being heard is kNotHere: safe to try elsewhere. A connection that ends later is kUncertain for a write.
class Remote final : public Caller {
 public:
  Remote(io::Loop& loop, std::shared_ptr<rpc::Session> session) : loop_(loop), session_(std::move(session)) {}

  io::Task<Outcome<std::unique_ptr<Message>>> call(Method method, const Message& request, CallContext context) override;
  io::Task<Outcome<std::unique_ptr<Stream>>> open(Method method, const Message& request, CallContext context) override;
  using Caller::call;

 private:
  io::Task<Outcome<std::unique_ptr<rpc::Channel>>> begin(Method method, const Message& request,
                                                         const CallContext& context);

  io::Loop& loop_;
  std::shared_ptr<rpc::Session> session_;
};

// Serves a channel that `peer` opened: its call goes into `target`. Rows of Place::kHere are refused.
io::Task<void> serve_call(io::Loop& loop, Caller& target, Peer peer, std::unique_ptr<rpc::Channel> channel);

}  // namespace steppe::endpoint
