#include "agent/os/images/neighbours.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <format>

#include "init/base/bytes.h"

namespace steppe::images {
namespace {

using namespace std::chrono_literals;

constexpr Duration kToConnect = 3s;  // on one subnet
constexpr Duration kToGreet = 15s;
constexpr Duration kHeldForMore = 5s;
constexpr Duration kForOnePiece = 30s;
constexpr Duration kBetweenPieces = 2min;
constexpr size_t kProofSize = 32;
constexpr uint64_t kAsksForDelta = uint64_t{1} << 63;
constexpr size_t kDeltaDigits = 7;

enum class Side : char { kDialled = 'd', kListened = 'l' };

Result<std::string> share_proof(const tls::Link& link, const Secret& key, Side side) {
  STEPPE_TRY(std::string text, link.export_key("EXPORTER-steppe-image", kProofSize));
  text.push_back(static_cast<char>(side));
  std::string proof(kProofSize, '\0');
  const bool made = HMAC(EVP_sha256(), key.reveal().data(), static_cast<int>(key.reveal().size()),
                         reinterpret_cast<const unsigned char*>(text.data()), text.size(),
                         reinterpret_cast<unsigned char*>(proof.data()), nullptr) != nullptr;
  if (!made) return Error(Code::kIo, "HMAC failed");
  return proof;
}

io::Task<Result<std::string>> read_bytes(tls::Link& link, size_t size, io::Deadline deadline) {
  std::string bytes(size, '\0');
  STEPPE_CO_TRY_VOID(co_await io::read_exactly(link, std::as_writable_bytes(std::span(bytes)), std::move(deadline)));
  co_return bytes;
}

io::Task<Result<>> show_key(tls::Link& link, const Secret& key, Side own, io::Deadline deadline) {
  STEPPE_CO_TRY(const std::string proof, share_proof(link, key, own));
  co_return co_await link.write(as_bytes(proof), std::move(deadline));
}

io::Task<Result<>> demand_key(tls::Link& link, const Secret& key, Side other, io::Deadline deadline) {
  STEPPE_CO_TRY(const std::string right, share_proof(link, key, other));
  STEPPE_CO_TRY(const std::string shown, co_await read_bytes(link, kProofSize, std::move(deadline)));
  if (!equal_in_constant_time(shown, right)) co_return Error(Code::kDenied, "it is no node of this rollout");
  co_return Result<>();
}

}  // namespace

io::Task<void> Neighbours::offer(Share share, std::string ip) {
  if (share.digest == share_.digest && share.key.reveal() == share_.key.reveal() && ip == ip_) co_return;
  if (serving_) {
    serving_->request_stop();
    co_await serving_->join();
    serving_.reset();
  }
  hang_up();
  share_ = std::move(share);
  ip_ = std::move(ip);
  if (share_.digest.empty() || share_.key.empty()) co_return;
  if (!credentials_) {
    Result<tls::Credentials> made = tls::Credentials::generate("steppe-neighbour");
    if (made.ok()) credentials_ = *std::move(made);
  }
  if (!credentials_ || ip_.empty()) co_return;
  auto listener = network_.listen({.ip = ip_, .port = kPort});
  if (!listener.ok()) {
    logger_.warn("neighbours cannot fetch the image from this machine", {{"error", listener.error()}});
    co_return;
  }
  serving_.emplace(loop_);
  serving_->spawn(accept(*std::move(listener), serving_->token()));
}

uint64_t Neighbours::offset_in_delta(std::string_view digest, uint64_t offset) {
  uint64_t prefix = 0;
  const std::string_view digits = digest.substr(0, kDeltaDigits);
  (void)std::from_chars(digits.data(), digits.data() + digits.size(), prefix, 16);
  return kAsksForDelta | prefix << 32 | offset;
}

void Neighbours::expect_more(bool expected) {
  if (std::exchange(more_expected_, expected) != expected) has_grown();
}

void Neighbours::has_grown() {
  ++changes_;
  changed_.pulse();
}

io::Task<void> Neighbours::accept(std::unique_ptr<io::Listener> listener, std::stop_token stop) {
  while (!stop.stop_requested()) {
    auto stream = co_await listener->accept({.stop = stop});
    if (!stream.ok()) (void)co_await io::sleep_for(loop_, 1s, stop);
    else if (serving_->running() <= kMostServed) serving_->spawn(serve(*std::move(stream), stop));
  }
}

io::Task<void> Neighbours::serve(std::unique_ptr<io::Stream> stream, std::stop_token stop) {
  const std::string from = stream->peer().ip;
  const io::Deadline greeted = io::Deadline::in(loop_, kToGreet, stop);
  const Result<Link> link = co_await credentials_->accept(std::move(stream), greeted);
  if (!link.ok()) co_return;
  Result<> going = co_await demand_key(**link, share_.key, Side::kDialled, greeted);
  if (going.ok()) going = co_await show_key(**link, share_.key, Side::kListened, greeted);
  if (going.ok()) logger_.info("a neighbour fetches the image from this machine", {{"from", from}});
  while (going.ok()) going = co_await answer_one(**link, stop);
  logger_.debug("a neighbour's connection has ended", {{"from", from}, {"why", going.error()}});
}

io::Task<Result<>> Neighbours::answer_one(tls::Link& link, std::stop_token stop) {
  STEPPE_CO_TRY(const std::string asked, co_await read_bytes(link, 12, io::Deadline::in(loop_, kBetweenPieces, stop)));
  auto offset = load_le<uint64_t>(asked.data());
  std::string file = share_.digest;
  if ((offset & kAsksForDelta) != 0) {
    file = std::format("{:0{}x}", (offset & ~kAsksForDelta) >> 32, kDeltaDigits);
    offset &= UINT32_MAX;
  }

  const size_t most = std::min<size_t>(load_le<uint32_t>(asked.data() + 8), kLargestPiece);
  const io::Deadline held = io::Deadline::in(loop_, kHeldForMore, stop);
  std::string piece;
  while (true) {
    const uint64_t seen = changes_;
    piece = co_await read_(file, offset, most);
    if (!piece.empty()) break;
    if (changes_ != seen) continue;
    if (!more_expected_) co_return Error(Code::kNotFound, "that piece is not here");
    const Result<> changed = co_await changed_.wait(held);
    if (!changed.ok()) break;
  }
  const auto size = static_cast<uint32_t>(piece.size());
  piece.insert(0, sizeof size, '\0');
  store_le(piece.data(), size);
  co_return co_await link.write(as_bytes(piece), io::Deadline::in(loop_, kForOnePiece, stop));
}

io::Task<Result<Neighbours::Link>> Neighbours::dial(std::string address, std::stop_token stop) {
  if (!credentials_ || share_.key.empty()) co_return Error(Code::kUnavailable, "no image is shared");
  STEPPE_CO_TRY(io::Address to, io::Address::parse(address));
  if (to.ip.empty()) co_return Error(Code::kInvalid, "no IP address");
  STEPPE_CO_TRY(auto stream, co_await network_.connect(std::move(to), io::Deadline::in(loop_, kToConnect, stop)));
  const io::Deadline greeted = io::Deadline::in(loop_, kToGreet, stop);
  STEPPE_CO_TRY(Link link, co_await credentials_->connect(std::move(stream), greeted));
  STEPPE_CO_TRY_VOID(co_await show_key(*link, share_.key, Side::kDialled, greeted));
  STEPPE_CO_TRY_VOID(co_await demand_key(*link, share_.key, Side::kListened, greeted));
  co_return std::move(link);
}

io::Task<Result<std::string>> Neighbours::ask(uint64_t offset, size_t most, std::stop_token stop) {
  std::array<char, 12> asked{};
  store_le(asked.data(), offset);
  store_le(asked.data() + 8, static_cast<uint32_t>(most));
  const io::Deadline deadline = io::Deadline::in(loop_, kForOnePiece, std::move(stop));
  STEPPE_CO_TRY_VOID(co_await source_->write(std::as_bytes(std::span(asked)), deadline));
  STEPPE_CO_TRY(const std::string head, co_await read_bytes(*source_, 4, deadline));
  const auto size = load_le<uint32_t>(head.data());
  if (size > most) co_return Error(Code::kInvalid, "it sends more than was asked for");
  co_return co_await read_bytes(*source_, size, deadline);
}

io::Task<Result<std::string>> Neighbours::fetch(std::string address, uint64_t offset, size_t most,
                                                std::stop_token stop) {
  if (!source_ || address != source_address_) {
    hang_up();
    STEPPE_CO_TRY(source_, co_await dial(address, stop));
    source_address_ = std::move(address);
  }
  Result<std::string> piece = co_await ask(offset, std::min(most, kLargestPiece), std::move(stop));
  if (!piece.ok()) hang_up();
  co_return piece;
}

}  // namespace steppe::images
