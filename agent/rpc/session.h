#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include "init/base/bytes.h"
#include "init/base/clock.h"
#include "init/base/result.h"
#include "init/io/loop.h"
#include "init/io/stream.h"

namespace steppe::pace {
class Pace;
}

// Many conversations on one connection between agents. Inside it is HTTP/2 (RFC 9113): a channel is a request whose path is
// the channel's name, and each message is its length (4 bytes, little-endian) and its bytes. Which end dialled and which
// end opens channels are independent, so a node behind NAT dials twice and is served on one connection, asked on the other.
namespace steppe::rpc {

// One conversation of messages, whole and in order, in both directions. One reader and one writer at a time. Loop thread
// only. It may outlive its session, whose end it then answers with. Errors that end a channel:
//   kCancelled    the other end gave the channel up
//   kUnavailable  the peer has seen nothing of this channel: safe to try elsewhere
//   kExhausted    a message was over the limit of the end that received it
//   kIo           the connection ended, here or there: what the peer did with what it was sent is not known
// kTimeout and kCancelled by a call's own deadline end that call alone.
class Channel {
 public:
  // Closes both directions. What was sent before finish() still goes out; without finish() it may be dropped. The peer sees
  // kCancelled unless both had finished.
  virtual ~Channel() = default;

  // What open() was told: a method's name.
  virtual const std::string& name() const = 0;
  // The next message; nullopt at the orderly end. What arrived whole before an error is given out before it.
  virtual io::Task<Result<std::optional<std::string>>> receive(io::Deadline deadline) = 0;
  // Returns when the message is in the bounded send buffer; waits while the peer does not read. An error means that nothing
  // of this message goes out. kExhausted for one over the limit.
  virtual io::Task<Result<>> send(std::string message, io::Deadline deadline) = 0;
  // No more is sent. Repeatable.
  virtual void finish() = 0;
  // Requested when the channel ended with an error: for whoever works for a peer that may be gone.
  virtual std::stop_token stop() = 0;
};

// Both ends keep to their own: a message over the limit is refused by send() and ends the channel that it arrives on.
struct SessionLimits {
  Bytes message = Bytes::mib(8);
  // What the peer may send on one channel before somebody receives it. A channel starts with 64 KiB of it and gets the rest
  // as it is read; a longer message is fetched while somebody waits for it.
  Bytes window = Bytes::mib(1);
  // What all channels of the session may hold beyond their first 64 KiB each.
  Bytes connection_window = Bytes::mib(16);
  size_t channels = 4096;  // that the peer may have open at once, with those still being served
  Duration keepalive = std::chrono::seconds(10);  // silence of the peer after which it is asked for a word
  Duration silence = std::chrono::seconds(30);  // and after which the session ends
  // With a pace, `silence` grows with it and with this session's round trips. It is used until run() returns.
  pace::Pace* pace = nullptr;
  bool round_trips_set_pace = false;
  Duration first_round_trip{};  // an estimate, until a ping is answered
};

struct SessionCounters {
  uint64_t channels = 0;  // opened here or by the peer, since the start
  uint64_t messages_in = 0;
  uint64_t messages_out = 0;
  uint64_t bytes_in = 0;  // of the connection, with all overhead
  uint64_t bytes_out = 0;
  uint64_t writes = 0;  // many messages that are ready at once are one
  Duration round_trip{};  // of the last ping; 0 before the first
};

// One connection. Loop thread only.
class Session {
 public:
  enum class Side : uint8_t { kOpens, kServes };
  // Runs for each channel that the peer opens, beside the others.
  using Serve = std::move_only_function<io::Task<void>(std::unique_ptr<Channel>)>;

  // `serve` is for kServes. `loop` outlives the session and its channels.
  Session(io::Loop& loop, std::unique_ptr<io::Stream> connection, Side side, SessionLimits limits, Serve serve = {});
  Session(const Session&) = delete;
  ~Session();  // run() returned, or was never called

  // Carries the connection until it ends, and says why; every channel then ends with an error. Waits for the running calls
  // of `serve`, whose channels tell them (Channel::stop()): nothing of the session runs after it returned. Once.
  //   kCancelled    closed here            kUnavailable  the peer closed it in order
  //   kTimeout      the peer fell silent   kCorrupt      the peer broke the protocol     kIo  the connection broke
  io::Task<Error> run();

  // kOpens only. Costs no round trip. Waits while as many channels are open as the peer takes, which is one until it has
  // spoken; in the order of asking. Any error but kInvalid (no
  // name: 1 to 255 letters, digits and "._-/:") and kCancelled (the deadline's stop) is kUnavailable: nothing was sent, safe
  // to try elsewhere.
  io::Task<Result<std::unique_ptr<Channel>>> open(std::string name, io::Deadline deadline);

  // No new channels. What is under way may end within `grace`; then, or when nothing is, run() returns.
  void close(Duration grace = std::chrono::seconds(5));

  // Whether open() may succeed: neither end closes the session, and the connection stands.
  bool open_for_use() const;
  // Whether either end has told the other that it closes the session, as close() with a grace does.
  bool closed_in_order() const;
  size_t channels() const;  // that are open now
  MonoTime last_heard() const;  // when the peer last said anything
  // Called with each new value of last_heard().
  using Heard = std::move_only_function<void(MonoTime)>;
  void on_heard(Heard heard);
  const SessionCounters& counters() const;

 private:
  class Core;
  std::unique_ptr<Core> core_;
};

}  // namespace steppe::rpc
