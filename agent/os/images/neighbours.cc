#include "agent/os/images/neighbours.h"

#include <algorithm>
#include <array>
#include <chrono>

#include "init/base/bytes.h"
#include "init/base/text.h"

namespace steppe::images {
namespace {

using namespace std::chrono_literals;

constexpr Duration kToGreet = 15s;
constexpr Duration kHeldForMore = 2s;
constexpr Duration kLookForMore = 25ms;  // Another process may be writing the file.
constexpr Duration kForOnePiece = 30s;
constexpr Duration kBetweenPieces = 2min;
constexpr Duration kListenAgain = 1min;

}  // namespace

Neighbours::Neighbours(io::Loop& loop, io::Network& network, Rng& rng, log::Logger logger)
    : loop_(loop), network_(network), logger_(std::move(logger)) {
  std::array<std::byte, 32> key{};
  rng.fill(key);
  node_key_ = Secret(hex(key));
}

void Neighbours::listen_at(std::string ip) {
  {
    const std::lock_guard lock(mutex_);
    if (ip == ip_) return;
    ip_ = std::move(ip);
  }
  note_change();
}

std::string Neighbours::address() const {
  const std::lock_guard lock(mutex_);
  return ip_.empty() ? "" : io::Address{.ip = ip_, .port = port_}.text();
}

void Neighbours::offer(std::string name, Share share) {
  {
    const std::lock_guard lock(mutex_);
    shares_[std::move(name)] = std::make_shared<const Share>(std::move(share));
  }
  note_change();
}

void Neighbours::withdraw(const std::string& name) {
  {
    const std::lock_guard lock(mutex_);
    if (shares_.erase(name) == 0) return;
  }
  note_change();
}

std::string Neighbours::wanted_ip() const {
  const std::lock_guard lock(mutex_);
  return shares_.empty() ? "" : ip_;
}

std::shared_ptr<const Neighbours::Share> Neighbours::find(const Admitted& admitted) const {
  const std::lock_guard lock(mutex_);
  const auto found = shares_.find(admitted.name);
  return found != shares_.end() && found->second->key.reveal() == admitted.key.reveal() ? found->second : nullptr;
}

// On the loop's thread it listens at once, so that address() has the port.
void Neighbours::note_change() {
  if (!loop_.on_thread()) {
    loop_.post([this] { note_change(); });
    return;
  }

  if (listener_ && listener_->local().ip == wanted_ip()) return;
  if (!listener_) listen();
  changed_.request_stop();
}

void Neighbours::listen() {
  const std::string ip = wanted_ip();
  if (ip.empty()) return;

  // On loopback, that port is where a login's browser comes back to the command line.
  const bool is_loopback = ip.starts_with("127.") || ip == "::1";
  auto listener = network_.listen({.ip = ip, .port = is_loopback ? uint16_t{0} : kPort});
  if (!listener.ok()) listener = network_.listen({.ip = ip});
  if (!listener.ok()) {
    logger_.warn("neighbours cannot fetch files from this node", {{"error", listener.error()}});
    return;
  }

  listener_ = *std::move(listener);
  const std::lock_guard lock(mutex_);
  port_ = listener_->local().port;
}

io::Task<void> Neighbours::run(std::stop_token stop) {
  const std::stop_callback wake(stop, [this] { changed_.request_stop(); });
  io::Scope serving(loop_);
  while (!stop.stop_requested()) {
    changed_ = {};
    if (listener_ && listener_->local().ip != wanted_ip()) listener_.reset();
    if (!listener_) listen();
    if (!listener_) {
      (void)co_await io::sleep_for(loop_, kListenAgain, changed_.get_token());
      continue;
    }

    auto stream = co_await listener_->accept({.stop = changed_.get_token()});
    if (!stream.ok()) (void)co_await io::sleep_for(loop_, 1s, changed_.get_token());
    else if (serving.running() < kMostServed) serving.spawn(serve(*std::move(stream), serving.token()));
  }

  listen_at("");
  listener_.reset();
  serving.request_stop();
  co_await serving.join();
}

io::Task<Result<Neighbours::Admitted>> Neighbours::admit(tls::Link& link, io::Deadline deadline) {
  STEPPE_CO_TRY(const std::string shown, co_await read_bytes(link, kProofBytes, deadline));
  const auto shares = [this] {
    const std::lock_guard lock(mutex_);
    return shares_;
  }();

  for (const auto& [name, share] : shares) {
    const Result<std::string> right = share_proof(link, share->key, Side::kDialled);
    if (!right.ok() || !equal_in_constant_time(shown, *right)) continue;

    STEPPE_CO_TRY(const std::string own, share_proof(link, share->key, Side::kListened));
    STEPPE_CO_TRY_VOID(co_await link.write(as_bytes(own), deadline));
    co_return Admitted{name, share->key};
  }
  co_return Error(Code::kDenied, "it has the key of no file here");
}

io::Task<Result<>> Neighbours::answer_one(tls::Link& link, const Admitted& admitted, std::stop_token stop) {
  STEPPE_CO_TRY(const std::string asked,
                co_await read_bytes(link, kAskBytes, io::Deadline::in(loop_, kBetweenPieces, stop)));
  const auto offset = load_le<uint64_t>(asked.data());
  const size_t most = std::clamp<size_t>(load_le<uint32_t>(asked.data() + 8), 1, kLargestNeighbourPiece);

  Piece piece;
  for (const MonoTime until = loop_.now() + kHeldForMore;;) {
    const std::shared_ptr<const Share> share = find(admitted);
    if (!share) co_return Error(Code::kNotFound, "the file is no longer shared");

    piece = co_await io::run_blocking(loop_, [&] { return share->read(offset, most); });
    if (!piece.bytes.empty() || piece.rest != Piece::Rest::kComing || loop_.now() >= until) break;
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(loop_, kLookForMore, stop));
  }
  if (piece.bytes.empty() && piece.rest == Piece::Rest::kLost)
    co_return Error(Code::kNotFound, "that piece is not here");

  const bool has_ended = piece.bytes.empty() && piece.rest == Piece::Rest::kNone;
  const uint32_t size = has_ended ? kEndOfFile : static_cast<uint32_t>(piece.bytes.size());
  piece.bytes.insert(0, sizeof size, '\0');
  store_le(piece.bytes.data(), size);
  co_return co_await link.write(as_bytes(piece.bytes), io::Deadline::in(loop_, kForOnePiece, stop));
}

io::Task<void> Neighbours::serve(std::unique_ptr<io::Stream> stream, std::stop_token stop) {
  if (!credentials_) {
    Result<tls::Credentials> made = tls::Credentials::generate("steppe-neighbour");
    if (!made.ok()) co_return;
    credentials_ = *std::move(made);
  }

  const std::string from = stream->peer().ip;
  const io::Deadline greeted = io::Deadline::in(loop_, kToGreet, stop);
  const auto link = co_await credentials_->accept(std::move(stream), greeted);
  if (!link.ok()) co_return;

  const Result<Admitted> admitted = co_await admit(**link, greeted);
  Result<> going = admitted.ok() ? Result<>() : admitted.error();
  if (going.ok()) logger_.info("a neighbour fetches a file from this node", {{"from", from}, {"file", admitted->name}});
  while (going.ok()) going = co_await answer_one(**link, *admitted, stop);
  logger_.debug("a neighbour's connection has ended", {{"from", from}, {"why", going.error()}});
}

}  // namespace steppe::images
