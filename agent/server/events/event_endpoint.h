#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"
#include "agent/server/events/event_log.h"

namespace steppe::server {

// Event.Stream: what changes, as it changes, one JSON object a line.
class EventEndpoint {
 public:
  explicit EventEndpoint(Core& core) : core_(core), log_(core.loop, core.settings.event_buffer) {}
  void add_methods(endpoint::Dispatcher& dispatcher);
  EventLog& log() { return log_; }

 private:
  io::Task<endpoint::Outcome<>> stream(const schema::EventStreamRequest& request, const endpoint::Call& call,
                                       endpoint::Stream& stream);

  Core& core_;
  EventLog log_;
};

}  // namespace steppe::server
