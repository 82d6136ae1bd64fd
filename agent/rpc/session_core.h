#pragma once

#include <nghttp2/nghttp2.h>

#include <list>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "agent/rpc/conversation.h"
#include "agent/rpc/ping_frames.h"
#include "agent/rpc/session.h"
#include "init/io/scope.h"

namespace steppe::rpc {

// A session: nghttp2 does the protocol without I/O, two coroutines carry its bytes. The end that opens channels is HTTP/2's
// client, whoever dialled.
//
// All users' code runs from the loop, never inside a call of nghttp2: waiters are posted, and what runs at once (stop
// callbacks, new channels) is kept until the call is over (settle()).
//
// Ending: note() keeps the first reason and refuses new channels; HTTP/2 says its last word (GOAWAY) and lets what is under
// way finish; end() stops both coroutines; run() then fails the channels, waits for those that are served, and returns the
// reason. A broken connection goes straight to end().
class Session::Core {
 public:
  Core(io::Loop& loop, std::unique_ptr<io::Stream> connection, Side side, SessionLimits limits, Serve serve);
  Core(const Core&) = delete;
  ~Core();

  io::Task<Error> run();
  io::Task<Result<std::unique_ptr<Channel>>> open(std::string name, io::Deadline deadline);
  void close(Duration grace);
  bool open_for_use() const;
  bool closed_in_order() const { return closed_in_order_; }
  size_t channels() const { return live_.size(); }
  MonoTime last_heard() const { return heard_; }
  void on_heard(Heard heard) { on_heard_ = std::move(heard); }
  const SessionCounters& counters() const { return counters_; }

 private:
  class Handle;
  struct Callbacks;
  struct Free {
    void operator()(nghttp2_session* session) const { nghttp2_session_del(session); }
  };

  // Carrying bytes (session_core.cc).
  io::Task<void> read_all();
  io::Task<void> write_all();
  void feed(ByteView bytes);
  bool take_ping(std::string_view bytes);  // false: they are for nghttp2
  bool send_while_idle(std::string_view frame);  // false: the session is not
  void ping_answered();
  void collect();  // what HTTP/2 has to say, into out_
  void wake_writer();
  Duration allowed_silence() const;
  void watch_silence();
  void watch_silence_at(MonoTime at);

  // Ending (session_core.cc).
  io::Task<void> wind_up();
  void note(Error why);
  void end(Error why);
  void end_after(Duration grace);
  void broken(std::string_view what);  // the peer broke the protocol: we found it
  void told_it_to_go(const nghttp2_goaway& said);  // nghttp2 found it
  void told_to_go(const nghttp2_goaway& said);

  // Channels (session_channels.cc).
  Result<std::unique_ptr<Channel>> submit_request(std::string name);
  Conversation& add(std::unique_ptr<Conversation> made);
  std::unique_ptr<Channel> hand_out(Conversation& it);
  void serve(Conversation& it);
  static nghttp2_data_provider2 provider(Conversation& it);
  size_t peer_takes() const;
  void wake_openers();

  bool room_for(const Conversation& it, size_t bytes) const;
  void queue(Conversation& it, std::string message);
  void resume(Conversation& it);

  size_t first_window() const;
  void arrived(Conversation& it, std::string_view bytes);
  void peer_finished(Conversation& it);
  void taken(Conversation& it, size_t bytes);
  void assure(Conversation& it);
  void lend();
  void allow(Conversation& it, size_t target);
  void give_back(Conversation& it);

  void leave(std::unique_ptr<Conversation> gone);
  void closed(Conversation& it, uint32_t code);
  void over(Conversation& it, std::optional<Error> why);
  void wake(Conversation& it);
  void fail_all(const Error& why);
  void settle();

  io::Loop& loop_;
  std::unique_ptr<io::Stream> connection_;
  const Side side_;
  const SessionLimits limits_;
  Serve serve_;
  const std::string peer_;
  std::unique_ptr<nghttp2_session, Free> http_;

  std::vector<Conversation*> live_;  // whose streams HTTP/2 has
  std::vector<std::unique_ptr<Channel>> new_;
  std::vector<std::stop_source> stops_;
  std::list<Conversation*> borrowers_;
  std::list<io::Waiter*> openers_;
  size_t opening_ = 0;  // calls of open() that wait
  size_t buffered_ = 0;  // in all outboxes
  size_t grown_ = 0;  // of all windows, beyond what each starts with
  size_t lent_ = 0;

  FrameBoundary boundary_;  // of what was read
  std::string out_;
  bool collected_ = false;  // nghttp2 has had nothing to send since the writer last asked
  std::coroutine_handle<> writer_;  // waits for something to say
  io::Scope scope_;  // both coroutines, and the calls of serve_
  std::stop_source stop_;
  std::coroutine_handle<> runner_;  // waits for the end
  std::optional<Error> why_;
  bool running_ = false;
  bool peer_known_ = false;  // its settings came
  bool closing_ = false;
  bool closed_in_order_ = false;
  bool broken_ = false;  // by the peer, which is not listened to any more
  bool ended_ = false;
  io::Loop::TimerId silence_timer_ = 0;
  MonoTime silence_at_;
  io::Loop::TimerId grace_timer_ = 0;
  MonoTime heard_;
  Heard on_heard_;
  std::optional<MonoTime> ping_sent_;
  bool doubted_ = false;  // the answer is late
  SessionCounters counters_;
};

// Letters, digits and "._-/:", 1 to 255 of them.
bool is_name(std::string_view name);
// A peer's words in a message of ours.
std::string printable(std::string_view text);
nghttp2_nv header(std::string_view name, std::string_view value);

}  // namespace steppe::rpc
