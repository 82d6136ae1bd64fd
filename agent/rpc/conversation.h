#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include "agent/rpc/framing.h"
#include "agent/rpc/session.h"
#include "init/io/wait.h"

namespace steppe::rpc {

// What a session knows of one channel. It belongs to the handle that the user has; when that is gone before HTTP/2 is done
// with the stream, to itself.
//
//   sending    open -> finished (finish()) -> sent (END_STREAM went out)
//   receiving  open -> ended (END_STREAM came in)
//   both       over, when HTTP/2 has closed the stream: in order if sent and ended, with `error` otherwise
struct Conversation {
  Conversation(std::string called, size_t message_limit) : name(std::move(called)), inbox(message_limit) {}

  std::string name;
  int32_t stream = 0;
  size_t place = 0;  // in the session's list
  bool answered = false;  // the server's headers are on their way: data may follow
  bool announced = false;  // the peer may have heard of it
  bool deferred = false;  // HTTP/2 waits for data
  bool finished = false;
  bool sent = false;
  bool ended = false;
  bool over = false;
  std::optional<Error> error;

  Outbox outbox;
  io::Waiter* sender = nullptr;
  size_t wanted = 0;  // room, by the sender

  // Flow control of what arrives. `held` and `allowed` are together at most `window`, or as much as the one long message that
  // is on its way takes, which is then `lent`.
  Inbox inbox;
  io::Waiter* receiver = nullptr;
  size_t held = 0;
  int64_t allowed = 0;  // that the peer may still send; below 0 when it did not know our windows yet
  size_t window = 0;
  size_t taken = 0;  // since the window last grew
  size_t due = 0;  // taken, and the peer was not told yet
  size_t lent = 0;
  bool assured = false;  // the peer may send all of the message that is on its way
  bool asked = false;  // for a loan

  std::optional<std::stop_source> stop;
  std::unique_ptr<Conversation> self;
};

}  // namespace steppe::rpc
