#pragma once

#include <functional>
#include <memory>
#include <stop_token>

#include "agent/endpoint/caller.h"
#include "init/io/loop.h"

namespace steppe::endpoint {

// A stop that is requested on this thread arrives on the other loop as a message.
class StopBridge {
 public:
  StopBridge(const std::stop_token& here, io::Loop& there)
      : relay_(here, [source = source_, &there] { there.post([source] { source.request_stop(); }); }) {}

  std::stop_token token() const { return source_.get_token(); }

 private:
  const std::stop_source source_;
  const std::stop_callback<std::function<void()>> relay_;
};

// Makes a call on the loop `there`, for a caller whose home is another. `caller` and both loops outlive the call.
io::Task<Outcome<std::unique_ptr<Message>>> call_on(io::Loop& there, Caller& caller, Method method,
                                                    const Message& request, CallContext context);

// Opens a stream on the loop `there`, for a caller whose home is another. Each use of the stream goes there and back.
// `caller` and both loops outlive the stream.
io::Task<Outcome<std::unique_ptr<Stream>>> open_on(io::Loop& there, Caller& caller, Method method,
                                                   const Message& request, CallContext context);

}  // namespace steppe::endpoint
