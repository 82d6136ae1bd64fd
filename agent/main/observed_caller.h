#pragma once

#include <google/protobuf/message.h>

#include "agent/endpoint/caller.h"

namespace steppe::agent {

// Passes calls on, and pulses an event when one has ended. Its waiters run after the caller has taken the answer. Only for
// the event's loop.
class ObservedCaller final : public endpoint::Caller {
 public:
  // Both outlive it.
  ObservedCaller(endpoint::Caller& inner, io::Event& ended) : inner_(inner), ended_(ended) {}

  io::Task<endpoint::Outcome<std::unique_ptr<endpoint::Message>>> call(endpoint::Method method,
                                                                       const endpoint::Message& request,
                                                                       endpoint::CallContext context) override {
    auto reply = co_await inner_.call(method, request, std::move(context));
    ended_.pulse();
    co_return reply;
  }

  io::Task<endpoint::Outcome<std::unique_ptr<endpoint::Stream>>> open(endpoint::Method method,
                                                                      const endpoint::Message& request,
                                                                      endpoint::CallContext context) override {
    return inner_.open(method, request, std::move(context));
  }

  io::Task<endpoint::Outcome<>> judge(endpoint::Method method, const endpoint::Message& request,
                                      endpoint::CallContext context, std::string space) override {
    return inner_.judge(method, request, std::move(context), std::move(space));
  }

  bool has(endpoint::Method method) const override { return inner_.has(method); }

 private:
  endpoint::Caller& inner_;
  io::Event& ended_;
};

}  // namespace steppe::agent
