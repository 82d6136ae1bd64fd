#include "agent/rpc/session_core.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <format>

#include "agent/lib/pace/pace.h"
#include "init/base/assert.h"
#include "init/io/free_memory.h"

namespace steppe::rpc {
namespace {

constexpr size_t kFirstWindow = NGHTTP2_INITIAL_WINDOW_SIZE;  // 64 KiB - 1: what a peer may send before it knows better
constexpr size_t kOneWrite = 64 << 10;  // about: more waits for its turn, so that what is urgent is not behind it
constexpr size_t kLargestFrame = (16 << 10) + 9;
constexpr size_t kSmallBuffer = 512;  // of a session with little to say
constexpr size_t kLargeBuffer = 64 << 10;
constexpr Duration kLastLook = std::chrono::milliseconds(100);
constexpr Duration kLastWord = std::chrono::seconds(1);  // for saying to a peer what was wrong with it

// What HTTP/2 can count (RFC 9113 6.9.1), and windows in which a length has room.
SessionLimits within_protocol(SessionLimits limits) {
  constexpr Bytes kMost = Bytes::gib(1);
  constexpr Bytes kLeast = {64};
  limits.message = std::min(limits.message, kMost);
  limits.window = std::clamp(limits.window, kLeast, kMost);
  limits.connection_window = std::clamp(limits.connection_window, limits.window, kMost);
  limits.channels = std::clamp<size_t>(limits.channels, 1, 1 << 30);
  return limits;
}

// nghttp2 gives each session a buffer for the largest frame, and uses its first bytes: data does not pass through it. The
// heap hands out pages that were used before, so the rest is given back to the kernel: 12 KiB for each idle client.
void* allocate_untouched(size_t size) {
  auto* block = static_cast<char*>(std::malloc(size));
  if (block == nullptr || size < kLargestFrame) return block;
  const auto page = static_cast<size_t>(sysconf(_SC_PAGESIZE));
  const size_t head = page - reinterpret_cast<uintptr_t>(block) % page;
  if (size >= head + page) madvise(block + head, (size - head) / page * page, MADV_DONTNEED);
  return block;
}

constexpr nghttp2_mem kHeap{
    .mem_user_data = nullptr,
    .malloc = [](size_t size, void*) { return std::malloc(size); },
    .free = [](void* block, void*) { std::free(block); },
    .calloc = [](size_t count, size_t size, void*) { return std::calloc(count, size); },
    .realloc = [](void* block, size_t size,
                  void*) { return block == nullptr ? allocate_untouched(size) : std::realloc(block, size); }};

// Rounded down to a grid, so that a server pings many clients in one wake-up.
MonoTime ping_time(MonoTime heard, Duration keepalive) {
  constexpr int64_t kSteps = 16;
  const int64_t latest = (heard + keepalive).ns;
  return {latest - latest % std::max<int64_t>(keepalive.count() / kSteps, 1)};
}

// Suspends a coroutine until unpark().
struct Park : std::suspend_always {
  explicit Park(std::coroutine_handle<>& place) : place(place) {}
  void await_suspend(std::coroutine_handle<> parked) const { place = parked; }
  std::coroutine_handle<>& place;
};

void unpark(io::Loop& loop, std::coroutine_handle<>& place) {
  if (place) loop.post([parked = std::exchange(place, nullptr)] { parked.resume(); });
}

// As large as what comes: a session that is silent most of the time holds little memory.
class ReadBuffer {
 public:
  ByteSpan span() { return {bytes_.get(), size_}; }
  void took(size_t count) {
    few_ = count <= kSmallBuffer / 2 ? few_ + 1 : 0;
    // TLS takes its share of the buffer, which therefore may never be full.
    if (count > size_ * 3 / 4 && size_ < kLargeBuffer) resize(std::min(4 * size_, kLargeBuffer));
    if (few_ >= kFew && size_ > kSmallBuffer) resize(kSmallBuffer);
  }

 private:
  static constexpr int kFew = 8;
  void resize(size_t size) {
    size_ = size;
    few_ = 0;
    bytes_ = std::make_unique_for_overwrite<std::byte[]>(size);
  }
  size_t size_ = kSmallBuffer;
  int few_ = 0;
  std::unique_ptr<std::byte[]> bytes_ = std::make_unique_for_overwrite<std::byte[]>(kSmallBuffer);
};

}  // namespace

bool is_name(std::string_view name) {
  constexpr size_t kLongest = 255;
  const auto allowed = [](char c) {
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
           std::string_view("._-/:").contains(c);
  };
  return !name.empty() && name.size() <= kLongest && std::ranges::all_of(name, allowed);
}

std::string printable(std::string_view text) {
  constexpr size_t kEnough = 200;
  std::string out(text.substr(0, kEnough));
  std::ranges::replace_if(out, [](char c) { return c < ' ' || c > '~'; }, '?');
  return out;
}

nghttp2_nv header(std::string_view name, std::string_view value) {
  return {.name = reinterpret_cast<uint8_t*>(const_cast<char*>(name.data())),
          .value = reinterpret_cast<uint8_t*>(const_cast<char*>(value.data())),
          .namelen = name.size(),
          .valuelen = value.size(),
          .flags = NGHTTP2_NV_FLAG_NONE};
}

// What nghttp2 tells and asks. None of these runs users' code.
struct Session::Core::Callbacks {
  static Core& core(void* user) { return *static_cast<Core*>(user); }
  static Conversation* find(nghttp2_session* http, int32_t stream) {
    return static_cast<Conversation*>(nghttp2_session_get_stream_user_data(http, stream));
  }

  static int begin_headers(nghttp2_session* http, const nghttp2_frame* frame, void* user) {
    if (frame->hd.type != NGHTTP2_HEADERS || frame->headers.cat != NGHTTP2_HCAT_REQUEST) return 0;
    Core& self = core(user);
    if (self.broken_) return 0;
    // A peer that opens and gives up at once could have any number served. Twice, as the last channels of one that keeps to
    // the limit may be ending still.
    if (!self.serve_ || self.scope_.running() > 2 * self.limits_.channels) {
      return nghttp2_submit_rst_stream(http, NGHTTP2_FLAG_NONE, frame->hd.stream_id, NGHTTP2_REFUSED_STREAM);
    }
    auto made = std::make_unique<Conversation>(std::string(), self.limits_.message.count);
    Conversation& it = self.add(std::move(made));
    it.stream = frame->hd.stream_id;
    it.announced = true;
    return nghttp2_session_set_stream_user_data(http, it.stream, &it);
  }

  static int on_header(nghttp2_session* http, const nghttp2_frame* frame, const uint8_t* name, size_t name_size,
                       const uint8_t* value, size_t value_size, uint8_t, void*) {
    if (frame->hd.type != NGHTTP2_HEADERS || frame->headers.cat != NGHTTP2_HCAT_REQUEST) return 0;
    const std::string_view what(reinterpret_cast<const char*>(name), name_size);
    Conversation* it = find(http, frame->hd.stream_id);
    if (it != nullptr && what == ":path" && value_size > 0) {
      it->name.assign(reinterpret_cast<const char*>(value) + 1, value_size - 1);
    }
    return 0;
  }

  static int frame_received(nghttp2_session* http, const nghttp2_frame* frame, void* user) {
    Core& self = core(user);
    if (self.broken_) return 0;
    switch (frame->hd.type) {
      case NGHTTP2_HEADERS:
      case NGHTTP2_DATA: {
        Conversation* it = find(http, frame->hd.stream_id);
        if (it == nullptr) return 0;
        if (frame->hd.type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_REQUEST) self.serve(*it);
        if ((frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0) self.peer_finished(*it);
        return 0;
      }
      case NGHTTP2_PING:
        if ((frame->hd.flags & NGHTTP2_FLAG_ACK) != 0) self.ping_answered();
        return 0;
      case NGHTTP2_GOAWAY: self.told_to_go(frame->goaway); return 0;
      case NGHTTP2_SETTINGS:
        self.peer_known_ = true;
        self.wake_openers();
        return 0;
      default: return 0;
    }
  }

  static int data_received(nghttp2_session* http, uint8_t, int32_t stream, const uint8_t* data, size_t size,
                           void* user) {
    // The connection's own window holds nobody up: a channel that is not read would keep all others waiting.
    if (const int code = nghttp2_session_consume_connection(http, size); code != 0) return code;
    Conversation* it = find(http, stream);
    if (it != nullptr && !core(user).broken_) core(user).arrived(*it, {reinterpret_cast<const char*>(data), size});
    return 0;
  }

  static int invalid_frame(nghttp2_session*, const nghttp2_frame*, int code, void* user) {
    // Opened before the peer knew how many we take: it is told, and tries elsewhere.
    if (code != NGHTTP2_ERR_REFUSED_STREAM) core(user).broken(nghttp2_strerror(code));
    return 0;
  }

  static int frame_sent(nghttp2_session* http, const nghttp2_frame* frame, void* user) {
    if (frame->hd.type == NGHTTP2_GOAWAY) {
      core(user).told_it_to_go(frame->goaway);
      return 0;
    }
    if (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA) return 0;
    Conversation* it = find(http, frame->hd.stream_id);
    if (it == nullptr) return 0;
    it->announced = true;
    if ((frame->hd.flags & NGHTTP2_FLAG_END_STREAM) == 0) return 0;
    it->sent = true;
    // Nobody here listens any more to a peer that still talks (RFC 9113 8.1).
    if (!it->self || it->ended) return 0;
    return nghttp2_submit_rst_stream(http, NGHTTP2_FLAG_NONE, it->stream, NGHTTP2_NO_ERROR);
  }

  static int stream_closed(nghttp2_session* http, int32_t stream, uint32_t code, void* user) {
    if (Conversation* it = find(http, stream)) core(user).closed(*it, code);
    return 0;
  }

  static nghttp2_ssize provide(nghttp2_session*, int32_t, uint8_t*, size_t length, uint32_t* flags,
                               nghttp2_data_source* source, void*) {
    Conversation& it = *static_cast<Conversation*>(source->ptr);
    const size_t there = std::min(length, it.outbox.size());
    if (there == 0 && !it.finished) {
      it.deferred = true;
      return NGHTTP2_ERR_DEFERRED;
    }
    if (there > 0) *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    if (it.finished && there == it.outbox.size()) *flags |= NGHTTP2_DATA_FLAG_EOF;
    return static_cast<nghttp2_ssize>(there);
  }

  static int send_data(nghttp2_session*, nghttp2_frame*, const uint8_t* frame_header, size_t length,
                       nghttp2_data_source* source, void* user) {
    Core& self = core(user);
    Conversation& it = *static_cast<Conversation*>(source->ptr);
    self.out_.append(reinterpret_cast<const char*>(frame_header), kFrameHeader);
    it.outbox.take(length, self.out_);
    self.buffered_ -= length;
    const size_t left = it.outbox.size();
    if (it.sender != nullptr && left <= self.limits_.window.count / 2 && self.room_for(it, it.wanted))
      it.sender->complete({});
    return self.out_.size() >= kOneWrite ? NGHTTP2_ERR_PAUSE : 0;
  }

  static nghttp2_session* make(Core& core, Side side);

  static constexpr size_t kFrameHeader = 9;
};

nghttp2_session* Session::Core::Callbacks::make(Core& core, Side side) {
  nghttp2_session_callbacks* calls = nullptr;
  nghttp2_option* options = nullptr;
  STEPPE_ASSERT(nghttp2_session_callbacks_new(&calls) == 0 && nghttp2_option_new(&options) == 0);
  nghttp2_session_callbacks_set_on_begin_headers_callback(calls, begin_headers);
  nghttp2_session_callbacks_set_on_header_callback(calls, on_header);
  nghttp2_session_callbacks_set_on_frame_recv_callback(calls, frame_received);
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(calls, data_received);
  nghttp2_session_callbacks_set_on_invalid_frame_recv_callback(calls, invalid_frame);
  nghttp2_session_callbacks_set_on_frame_send_callback(calls, frame_sent);
  nghttp2_session_callbacks_set_on_stream_close_callback(calls, stream_closed);
  nghttp2_session_callbacks_set_send_data_callback(calls, send_data);
  nghttp2_option_set_no_auto_window_update(options, 1);
  nghttp2_option_set_no_closed_streams(options, 1);
  // Calls that are given up are ordinary here; what they may cost is bounded by how many are served (begin_headers).
  constexpr uint64_t kAny = 1'000'000'000;
  nghttp2_option_set_stream_reset_rate_limit(options, kAny, kAny);
  nghttp2_session* http = nullptr;
  const auto create = side == Side::kOpens ? nghttp2_session_client_new3 : nghttp2_session_server_new3;
  nghttp2_mem heap = kHeap;  // it is copied
  STEPPE_ASSERT(create(&http, calls, &core, options, &heap) == 0);
  nghttp2_session_callbacks_del(calls);
  nghttp2_option_del(options);
  return http;
}

// The channel as its user has it. The session is asked only while HTTP/2 has the stream: afterwards it may be gone.
class Session::Core::Handle final : public Channel {
 public:
  Handle(Core& core, std::unique_ptr<Conversation> it) : core_(core), it_(std::move(it)) {}
  ~Handle() override {
    STEPPE_ASSERT(it_->sender == nullptr && it_->receiver == nullptr);
    if (!it_->over) core_.leave(std::move(it_));
  }

  const std::string& name() const override { return it_->name; }

  io::Task<Result<std::optional<std::string>>> receive(io::Deadline deadline) override {
    while (it_->inbox.empty()) {
      if (it_->ended) co_return std::optional<std::string>();
      if (it_->error) co_return *it_->error;
      core_.assure(*it_);
      STEPPE_CO_TRY_VOID(co_await wait(it_->receiver, deadline));
    }
    std::string message = it_->inbox.take();
    if (message.size() >= io::kLargeBufferBytes) io::keep_freed_buffers();
    if (!it_->over) core_.taken(*it_, kLengthSize + message.size());
    co_return std::optional<std::string>(std::move(message));
  }

  io::Task<Result<>> send(std::string message, io::Deadline deadline) override {
    STEPPE_ASSERT(!it_->finished);
    if (message.size() > it_->inbox.limit()) {
      co_return Error(Code::kExhausted, std::format("{}: a message of {} bytes, at most {} can be sent", name(),
                                                    message.size(), it_->inbox.limit()));
    }
    while (!it_->error && !core_.room_for(*it_, message.size())) {
      it_->wanted = message.size();
      STEPPE_CO_TRY_VOID(co_await wait(it_->sender, deadline));
    }
    if (it_->error) co_return *it_->error;
    if (message.size() >= io::kLargeBufferBytes) io::keep_freed_buffers();
    core_.queue(*it_, std::move(message));
    co_return Result<>();
  }

  void finish() override {
    if (std::exchange(it_->finished, true) || it_->over) return;
    core_.resume(*it_);
  }

  std::stop_token stop() override {
    if (!it_->stop) {
      it_->stop.emplace();
      if (it_->error) it_->stop->request_stop();
    }
    return it_->stop->get_token();
  }

 private:
  io::Task<Result<>> wait(io::Waiter*& place, io::Deadline deadline) {
    STEPPE_ASSERT(place == nullptr);  // one reader and one writer
    io::Waiter waiter(core_.loop_);
    place = &waiter;
    Result<> woken = co_await waiter.wait(std::move(deadline));
    place = nullptr;
    co_return woken;
  }

  Core& core_;
  std::unique_ptr<Conversation> it_;
};

std::unique_ptr<Channel> Session::Core::hand_out(Conversation& it) {
  return std::make_unique<Handle>(*this, std::move(it.self));
}

nghttp2_data_provider2 Session::Core::provider(Conversation& it) {
  return {.source = {.ptr = &it}, .read_callback = Callbacks::provide};
}

Session::Core::Core(io::Loop& loop, std::unique_ptr<io::Stream> connection, Side side, SessionLimits limits,
                    Serve serve)
    : loop_(loop),
      connection_(std::move(connection)),
      side_(side),
      limits_(within_protocol(limits)),
      serve_(std::move(serve)),
      peer_(connection_->peer().text()),
      http_(Callbacks::make(*this, side)),
      boundary_(side == Side::kServes ? NGHTTP2_CLIENT_MAGIC_LEN : 0),
      scope_(loop),
      heard_(loop.now()) {
  const auto channels = static_cast<uint32_t>(side == Side::kServes ? limits_.channels : 0);
  const std::array settings{
      nghttp2_settings_entry{NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, channels},
      nghttp2_settings_entry{NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, static_cast<uint32_t>(first_window())},
      nghttp2_settings_entry{NGHTTP2_SETTINGS_ENABLE_PUSH, 0},
  };
  // A server has no say about pushes (RFC 9113 6.5.2).
  const size_t count = settings.size() - (side == Side::kServes ? 1 : 0);
  STEPPE_ASSERT(nghttp2_submit_settings(http_.get(), NGHTTP2_FLAG_NONE, settings.data(), count) == 0);
  const int32_t whole = static_cast<int32_t>(std::max<size_t>(limits_.connection_window.count, kFirstWindow));
  STEPPE_ASSERT(nghttp2_session_set_local_window_size(http_.get(), NGHTTP2_FLAG_NONE, 0, whole) == 0);
}

Session::Core::~Core() {
  STEPPE_ASSERT(!running_ && opening_ == 0);
  loop_.cancel_timer(grace_timer_);
  fail_all(Error(Code::kCancelled, "the session is gone"));
}

size_t Session::Core::first_window() const { return std::min<size_t>(limits_.window.count, kFirstWindow); }

// ---- Carrying bytes ----

io::Task<Error> Session::Core::run() {
  STEPPE_ASSERT(!running_ && http_);
  running_ = true;
  heard_ = loop_.now();
  if (!ended_) {
    scope_.spawn(read_all());
    scope_.spawn(write_all());
    watch_silence();
  }
  if (!ended_) co_await Park{runner_};
  co_await wind_up();
  co_return *why_;
}

// Not inlined: the frame of run() lives as long as the connection.
[[gnu::noinline]] io::Task<void> Session::Core::wind_up() {
  loop_.cancel_timer(silence_timer_);
  loop_.cancel_timer(grace_timer_);
  fail_all(Error(Code::kIo, "the connection ended: " + why_->message()));
  co_await scope_.join();
  while (opening_ > 0) co_await io::yield(loop_);
  connection_.reset();
  http_.reset();
  running_ = false;
}

io::Task<void> Session::Core::read_all() {
  ReadBuffer buffer;
  while (!ended_) {
    io::Deadline until{.stop = stop_.get_token()};
    const ByteSpan into = buffer.span();
    const Result<size_t> count = co_await connection_->read(into, std::move(until));
    if (ended_) break;
    if (!count.ok() || *count == 0) {
      end(Error(Code::kIo,
                std::format("{}: {}", peer_, count.ok() ? "the peer cut the connection" : count.error().message())));
      break;
    }
    heard_ = loop_.now();
    counters_.bytes_in += *count;
    feed(into.first(*count));
    buffer.took(*count);
    // An end that is pinged need not wake up between the pings.
    if (silence_at_ - heard_ < limits_.keepalive * 3 / 4) watch_silence_at(ping_time(heard_, limits_.keepalive));
    if (on_heard_) on_heard_(heard_);
  }
}

void Session::Core::feed(ByteView bytes) {
  if (broken_ || take_ping(as_text(bytes))) return;

  boundary_.pass(as_text(bytes));
  const auto* data = reinterpret_cast<const uint8_t*>(bytes.data());
  const nghttp2_ssize code = nghttp2_session_mem_recv2(http_.get(), data, bytes.size());
  if (code < 0) {
    end(Error(Code::kCorrupt,
              std::format("{} broke the protocol: {}", peer_, nghttp2_strerror(static_cast<int>(code)))));
  } else if (broken_) {
    // Not before: nghttp2 goes on reading after a callback that ended its session, and trips over itself.
    STEPPE_ASSERT(nghttp2_session_terminate_session(http_.get(), NGHTTP2_PROTOCOL_ERROR) == 0);
    end_after(kLastWord);
  }
  settle();
  if (nghttp2_session_want_write(http_.get()) != 0 || nghttp2_session_want_read(http_.get()) == 0) wake_writer();
}

bool Session::Core::take_ping(std::string_view bytes) {
  if (!peer_known_ || !boundary_.reached()) return false;
  if (bytes == kPingFrame) return send_while_idle(kPongFrame);
  if (bytes != kPongFrame) return false;

  ping_answered();
  return true;
}

bool Session::Core::send_while_idle(std::string_view frame) {
  if (!writer_) return false;

  // The writers of a batch of pings run after all its timers. Their cache misses can overlap until then.
  __builtin_prefetch(writer_.address());
  __builtin_prefetch(connection_.get());
  __builtin_prefetch(&ended_);
  out_ = frame;
  unpark(loop_, writer_);
  return true;
}

void Session::Core::ping_answered() {
  if (!ping_sent_) return;

  counters_.round_trip = heard_ - *std::exchange(ping_sent_, std::nullopt);
  if (limits_.pace != nullptr && limits_.round_trips_set_pace)
    limits_.pace->note(pace::Delay::kRoundTrip, counters_.round_trip, heard_);
}

Duration Session::Core::allowed_silence() const {
  if (limits_.pace == nullptr) return limits_.silence;

  constexpr int64_t kRoundTrips = 4;
  const Duration last = counters_.round_trip != Duration::zero() ? counters_.round_trip : limits_.first_round_trip;
  return std::max(limits_.pace->extend(limits_.silence, loop_.now()),
                  limits_.keepalive + kRoundTrips * std::min(last, pace::Pace::kSlowest));
}

io::Task<void> Session::Core::write_all() {
  while (!ended_) {
    const bool collects = !std::exchange(collected_, true);
    if (collects) collect();
    if (collects && !out_.empty()) collected_ = false;  // there may be more
    if (out_.empty()) {
      if (collects && nghttp2_session_want_read(http_.get()) == 0 && nghttp2_session_want_write(http_.get()) == 0) {
        end(Error(Code::kCancelled, "closed"));  // the reason is known already
        break;
      }
      if (out_.capacity() > kSmallBuffer) std::string().swap(out_);
      if (collected_) co_await Park{writer_};
      continue;
    }
    // An agent reads whatever else it does: one that takes nothing is as good as silent, though it may talk.
    io::Deadline until = io::Deadline::in(loop_, allowed_silence(), stop_.get_token());
    const Result<> written = co_await connection_->write(as_bytes(out_), std::move(until));
    if (!written.ok()) {
      const bool late = written.error().code() == Code::kTimeout;
      end(Error(late ? Code::kTimeout : Code::kIo,
                std::format("{}: {}", peer_, late ? "it takes nothing that is sent" : written.error().message())));
      break;
    }
    ++counters_.writes;
    counters_.bytes_out += out_.size();
    out_.clear();
  }
}

void Session::Core::collect() {
  if (buffered_ > kSmallBuffer) out_.reserve(std::min(buffered_ + kSmallBuffer, kOneWrite + kLargestFrame));
  while (out_.size() < kOneWrite) {
    const uint8_t* data = nullptr;
    const nghttp2_ssize size = nghttp2_session_mem_send2(http_.get(), &data);
    STEPPE_ASSERT(size >= 0);  // out of memory, or a callback of ours failed
    if (size == 0) break;
    out_.append(reinterpret_cast<const char*>(data), static_cast<size_t>(size));
  }
  settle();
}

void Session::Core::wake_writer() {
  collected_ = false;
  unpark(loop_, writer_);
}

// The peer is asked for a word once it was silent for a while, and is gone when it does not answer in the time that is left.
// Measured from the question: what came while this machine or its loop stood still counts as said in time.
void Session::Core::watch_silence() {
  const MonoTime now = loop_.now();
  MonoTime next = ping_time(heard_, limits_.keepalive);
  if (ping_sent_ && heard_ > *ping_sent_ && next <= now) ping_sent_.reset();
  if (!ping_sent_ || heard_ > *ping_sent_) doubted_ = false;
  if (!ping_sent_ && next <= now) {
    ping_sent_ = now;
    if (!send_while_idle(kPingFrame)) {
      STEPPE_ASSERT(nghttp2_submit_ping(http_.get(), NGHTTP2_FLAG_NONE, nullptr) == 0);
      wake_writer();
    }
  }
  if (ping_sent_ && heard_ <= *ping_sent_) {
    next = *ping_sent_ + std::max(allowed_silence() - limits_.keepalive, Duration(1));
    // What came while this loop was busy is not read yet: it gets its turn before it is missed.
    if (next <= now && !std::exchange(doubted_, true)) next = now + kLastLook;
    if (next <= now) {
      const auto quiet = std::chrono::duration_cast<std::chrono::seconds>(now - heard_);
      end(Error(Code::kTimeout, std::format("{}: nothing heard for {} s", peer_, quiet.count())));
      return;
    }
    // The answer may come at once, and the next silence begin.
    next = std::min(next, ping_time(now, limits_.keepalive));
  }
  watch_silence_at(next);
}

void Session::Core::watch_silence_at(MonoTime at) {
  loop_.cancel_timer(silence_timer_);
  silence_at_ = at;
  silence_timer_ = loop_.start_timer(at, [this] {
    const MonoTime now = loop_.now();
    if (limits_.pace != nullptr) limits_.pace->note(pace::Delay::kLateness, now - silence_at_, now);
    watch_silence();
  });
}

// ---- Ending ----

void Session::Core::note(Error why) {
  closing_ = true;
  if (!why_) why_ = std::move(why);
  wake_openers();
}

void Session::Core::end(Error why) {
  if (std::exchange(ended_, true)) return;
  note(std::move(why));
  stop_.request_stop();
  wake_writer();
  unpark(loop_, runner_);
}

void Session::Core::end_after(Duration grace) {
  loop_.cancel_timer(grace_timer_);
  grace_timer_ = loop_.start_timer(loop_.now() + grace, [this] { end(Error(Code::kCancelled, "closed")); });
}

void Session::Core::close(Duration grace) {
  if (ended_) return;
  note(Error(Code::kCancelled, "the session was closed"));
  if (grace <= Duration(0)) {
    end(*why_);
    return;
  }
  closed_in_order_ = true;
  const int32_t last = side_ == Side::kServes ? nghttp2_session_get_last_proc_stream_id(http_.get()) : 0;
  STEPPE_ASSERT(nghttp2_submit_goaway(http_.get(), NGHTTP2_FLAG_NONE, last, NGHTTP2_NO_ERROR, nullptr, 0) == 0);
  end_after(grace);
  wake_writer();
}

// Called while nghttp2 reads; feed() does the rest.
void Session::Core::broken(std::string_view what) {
  note(Error(Code::kCorrupt, std::format("{} broke the protocol: {}", peer_, what)));
  broken_ = true;
}

void Session::Core::told_to_go(const nghttp2_goaway& said) {
  if (said.error_code == NGHTTP2_NO_ERROR) {
    closed_in_order_ = true;
    note(Error(Code::kUnavailable, peer_ + " closes the session"));
  } else {
    const std::string_view text(reinterpret_cast<const char*>(said.opaque_data), said.opaque_data_len);
    note(Error(Code::kCorrupt, std::format("{} ended the session: {} {}", peer_,
                                           nghttp2_http2_strerror(said.error_code), printable(text))));
  }
}

// What nghttp2 found by itself.
void Session::Core::told_it_to_go(const nghttp2_goaway& said) {
  if (said.error_code == NGHTTP2_NO_ERROR) return;
  const std::string_view text(reinterpret_cast<const char*>(said.opaque_data), said.opaque_data_len);
  note(Error(Code::kCorrupt,
             std::format("{} broke the protocol: {} {}", peer_, nghttp2_http2_strerror(said.error_code), text)));
}

}  // namespace steppe::rpc
