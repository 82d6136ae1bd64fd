// What a session does for its channels: opening, flow control, closing.
#include <algorithm>
#include <array>
#include <format>

#include "agent/rpc/session_core.h"
#include "init/base/assert.h"

namespace steppe::rpc {

// ---- Opening ----

io::Task<Result<std::unique_ptr<Channel>>> Session::Core::open(std::string name, io::Deadline deadline) {
  STEPPE_ASSERT(side_ == Side::kOpens);
  if (!is_name(name)) co_return Error(Code::kInvalid, std::format("not a channel's name: \"{}\"", printable(name)));
  // In the order of asking: who comes late does not pass those that wait, and who was woken in vain is the first again.
  for (bool waited = false;; waited = true) {
    if (!open_for_use()) co_return Error(Code::kUnavailable, std::format("{}: {}", name, why_->message()));
    if (live_.size() < peer_takes() && (waited || openers_.empty())) break;
    ++opening_;
    io::Waiter waiter(loop_);
    openers_.insert(waited ? openers_.begin() : openers_.end(), &waiter);
    const Result<> woken = co_await waiter.wait(deadline);
    std::erase(openers_, &waiter);
    --opening_;
    if (woken.ok()) continue;
    wake_openers();  // perhaps it was this one's turn
    if (woken.error().code() == Code::kCancelled) co_return woken.error();
    co_return Error(Code::kUnavailable,
                    std::format("{}: all {} channels that {} takes are in use", name, peer_takes(), peer_));
  }
  co_return submit_request(std::move(name));
}

Result<std::unique_ptr<Channel>> Session::Core::submit_request(std::string name) {
  auto made = std::make_unique<Conversation>(std::move(name), limits_.message.count);
  const std::string path = "/" + made->name;
  const std::array headers{header(":method", "POST"), header(":scheme", "https"), header(":authority", "steppe"),
                           header(":path", path)};
  const nghttp2_data_provider2 data = provider(*made);
  const int32_t stream =
      nghttp2_submit_request2(http_.get(), nullptr, headers.data(), headers.size(), &data, made.get());
  if (stream == NGHTTP2_ERR_STREAM_ID_NOT_AVAILABLE) {
    // A connection has 2^30 of them (RFC 9113 5.1.1): what is open goes on, the rest needs another one.
    note(Error(Code::kUnavailable, "the connection has carried all the channels that it can"));
    STEPPE_ASSERT(nghttp2_submit_goaway(http_.get(), NGHTTP2_FLAG_NONE, 0, NGHTTP2_NO_ERROR, nullptr, 0) == 0);
    wake_writer();
    return *why_;
  }
  STEPPE_ASSERT(stream > 0);
  made->stream = stream;
  made->answered = true;
  Conversation& it = add(std::move(made));
  wake_writer();
  return std::unique_ptr<Channel>(hand_out(it));
}

bool Session::Core::open_for_use() const { return !closing_ && !ended_; }

// Before the peer has said how many: more than one might be refused.
size_t Session::Core::peer_takes() const {
  if (!peer_known_) return 1;
  return nghttp2_session_get_remote_settings(http_.get(), NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS);
}

// As many as may succeed now; all, when none ever will.
void Session::Core::wake_openers() {
  if (openers_.empty()) return;
  size_t places = openers_.size();
  if (open_for_use()) places = std::min(places, peer_takes() - std::min(peer_takes(), live_.size()));
  for (; places > 0; --places) {
    openers_.front()->complete({});
    openers_.pop_front();
  }
}

Conversation& Session::Core::add(std::unique_ptr<Conversation> made) {
  Conversation& it = *made;
  it.window = first_window();
  it.allowed = static_cast<int64_t>(it.window);
  it.place = live_.size();
  live_.push_back(&it);
  it.self = std::move(made);
  ++counters_.channels;
  return it;
}

// The peer's request is complete.
void Session::Core::serve(Conversation& it) {
  if (!is_name(it.name)) {
    broken(std::format("not a channel's name: \"{}\"", printable(it.name)));
    return;
  }
  new_.push_back(hand_out(it));
}

// ---- Sending ----

// One message always finds room, so that channels whose peers do not read take nothing from the others.
bool Session::Core::room_for(const Conversation& it, size_t bytes) const {
  const size_t there = it.outbox.size();
  return there == 0 || (there + bytes <= limits_.window.count && buffered_ + bytes <= limits_.connection_window.count);
}

void Session::Core::queue(Conversation& it, std::string message) {
  buffered_ += kLengthSize + message.size();
  ++counters_.messages_out;
  it.outbox.add(std::move(message));
  resume(it);
}

// HTTP/2 asks for the data when it can send some.
void Session::Core::resume(Conversation& it) {
  if (!std::exchange(it.answered, true)) {
    const std::array headers{header(":status", "200")};
    const nghttp2_data_provider2 data = provider(it);
    STEPPE_ASSERT(nghttp2_submit_response2(http_.get(), it.stream, headers.data(), headers.size(), &data) == 0);
  } else if (std::exchange(it.deferred, false)) {
    STEPPE_ASSERT(nghttp2_session_resume_data(http_.get(), it.stream) == 0);
  }
  wake_writer();
}

// ---- Receiving ----

void Session::Core::arrived(Conversation& it, std::string_view bytes) {
  if (it.self || it.error) return;  // nobody listens any more
  it.held += bytes.size();
  it.allowed -= static_cast<int64_t>(bytes.size());
  const uint64_t before = it.inbox.messages();
  if (Result<> added = it.inbox.add(bytes); !added.ok()) {
    it.error = std::move(added).error();
    STEPPE_ASSERT(nghttp2_submit_rst_stream(http_.get(), NGHTTP2_FLAG_NONE, it.stream, NGHTTP2_ENHANCE_YOUR_CALM) == 0);
    wake(it);
    return;
  }
  if (const uint64_t more = it.inbox.messages() - before; more > 0) {
    counters_.messages_in += more;
    it.assured = false;
    if (it.receiver != nullptr) it.receiver->complete({});
  } else if (it.receiver != nullptr && it.inbox.empty()) {
    assure(it);
  }
}

void Session::Core::peer_finished(Conversation& it) {
  if (it.inbox.midway() && !it.error) {
    broken("a channel ended inside a message");
    return;
  }
  it.ended = true;
  if (it.receiver != nullptr) it.receiver->complete({});
}

void Session::Core::taken(Conversation& it, size_t bytes) {
  it.held -= bytes;
  it.due += bytes;
  it.taken += bytes;
  if (it.lent > 0) {
    lent_ -= std::exchange(it.lent, 0);
    lend();
  }
  if (it.ended) return;
  // Who reads a whole window may be sent more at once, for as long as half of what all may hold lasts.
  const size_t more = std::min(it.window, limits_.window.count - it.window);
  if (it.taken >= it.window && more > 0 && grown_ + more <= limits_.connection_window.count / 2) {
    it.window += more;
    grown_ += more;
    it.taken = 0;
  }
  constexpr size_t kParts = 4;
  if (it.due >= it.window / kParts) allow(it, it.window);
}

// Somebody waits for the message that is on its way: the peer must be allowed to send all of it.
void Session::Core::assure(Conversation& it) {
  const size_t missing = it.inbox.missing();
  if (missing == 0 || it.assured || it.asked) return;
  const bool fits = static_cast<int64_t>(missing) <= it.allowed;
  if (fits || it.inbox.coming() <= it.window) {
    if (!fits) allow(it, it.window);
    it.assured = true;
    return;
  }
  it.asked = true;
  borrowers_.push_back(&it);
  lend();
}

// Messages longer than their channel's window come in turn: those on their way take at most the other half of what all may
// hold, or are one.
void Session::Core::lend() {
  while (!borrowers_.empty()) {
    Conversation& it = *borrowers_.front();
    const size_t whole = it.inbox.coming();
    if (lent_ > 0 && lent_ + whole > limits_.connection_window.count / 2) return;
    borrowers_.pop_front();
    it.asked = false;
    it.assured = true;
    it.lent = whole;
    lent_ += whole;
    allow(it, whole);
  }
}

void Session::Core::allow(Conversation& it, size_t target) {
  it.due = 0;
  const int64_t more = static_cast<int64_t>(target) - static_cast<int64_t>(it.held) - it.allowed;
  if (more <= 0) return;
  it.allowed += more;
  STEPPE_ASSERT(nghttp2_submit_window_update(http_.get(), NGHTTP2_FLAG_NONE, it.stream, static_cast<int32_t>(more)) ==
                0);
  wake_writer();
}

void Session::Core::give_back(Conversation& it) {
  grown_ -= it.window - first_window();
  it.window = first_window();
  if (std::exchange(it.asked, false)) std::erase(borrowers_, &it);
  lent_ -= std::exchange(it.lent, 0);
  lend();
}

// ---- Closing ----

// The user's handle is gone; HTTP/2 still has the stream.
void Session::Core::leave(std::unique_ptr<Conversation> gone) {
  Conversation& it = *gone;
  it.self = std::move(gone);
  it.inbox.clear();
  give_back(it);
  // What was finished goes out to its end, and then a peer that still talks is told (frame_sent).
  if (it.finished && !it.sent) return;
  buffered_ -= it.outbox.size();
  it.outbox.clear();
  const uint32_t code = it.finished ? NGHTTP2_NO_ERROR : NGHTTP2_CANCEL;
  STEPPE_ASSERT(nghttp2_submit_rst_stream(http_.get(), NGHTTP2_FLAG_NONE, it.stream, code) == 0);
  wake_writer();
}

void Session::Core::closed(Conversation& it, uint32_t code) {
  if (it.sent && it.ended) {
    over(it, std::nullopt);
  } else if (!it.announced || code == NGHTTP2_REFUSED_STREAM) {
    over(it, Error(Code::kUnavailable, std::format("{}: {} did not take the channel", it.name, peer_)));
  } else if (code == NGHTTP2_CANCEL || code == NGHTTP2_NO_ERROR) {
    over(it, Error(Code::kCancelled, std::format("{}: {} gave the channel up", it.name, peer_)));
  } else if (code == NGHTTP2_ENHANCE_YOUR_CALM) {
    over(it, Error(Code::kExhausted, std::format("{}: a message was longer than {} takes", it.name, peer_)));
  } else {
    over(it,
         Error(Code::kIo, std::format("{}: {} ended the channel: {}", it.name, peer_, nghttp2_http2_strerror(code))));
  }
  wake_openers();
}

// HTTP/2 is done with it.
void Session::Core::over(Conversation& it, std::optional<Error> why) {
  it.over = true;
  if (!it.error) it.error = std::move(why);
  buffered_ -= it.outbox.size();
  it.outbox.clear();
  give_back(it);
  live_.back()->place = it.place;
  std::swap(live_[it.place], live_.back());
  live_.pop_back();
  wake(it);
  const std::unique_ptr<Conversation> last = std::move(it.self);
}

void Session::Core::wake(Conversation& it) {
  if (it.receiver != nullptr) it.receiver->complete({});
  if (it.sender != nullptr) it.sender->complete({});
  if (it.stop && it.error) stops_.push_back(*it.stop);
}

void Session::Core::fail_all(const Error& why) {
  while (!live_.empty()) {
    Conversation& it = *live_.back();
    if (it.sent && it.ended) {
      over(it, std::nullopt);
    } else if (!it.announced) {
      over(it, Error(Code::kUnavailable, std::format("{}: nothing was sent: {}", it.name, why.message())));
    } else {
      over(it, why.wrap(it.name));
    }
  }
  settle();
}

// Users' code that could not run inside nghttp2.
void Session::Core::settle() {
  for (std::stop_source& stop : std::exchange(stops_, {})) stop.request_stop();
  for (std::unique_ptr<Channel>& channel : std::exchange(new_, {})) scope_.spawn(serve_(std::move(channel)));
}

}  // namespace steppe::rpc
