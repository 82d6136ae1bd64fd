#include "agent/os/images/neighbour_link.h"

#include <algorithm>
#include <array>

#include "init/base/bytes.h"

namespace steppe::images {
namespace {

constexpr Duration kToConnect = std::chrono::seconds(3);  // on one subnet

}  // namespace

void NeighbourLink::hang_up() {
  link_.reset();
  asked_.reset();
}

io::Task<Result<>> NeighbourLink::dial(std::stop_token stop) {
  if (!credentials_) {
    STEPPE_CO_TRY(credentials_, tls::Credentials::generate("steppe-neighbour"));
  }
  STEPPE_CO_TRY(io::Address to, io::Address::parse(source_.address));
  if (to.ip.empty()) co_return Error(Code::kInvalid, "no IP address");
  STEPPE_CO_TRY(auto stream, co_await network_.connect(std::move(to), io::Deadline::in(loop_, kToConnect, stop)));

  const io::Deadline greeted = io::Deadline::in(loop_, patience_.greeting, stop);
  STEPPE_CO_TRY(link_, co_await credentials_->connect(std::move(stream), greeted));
  STEPPE_CO_TRY(const std::string own, share_proof(*link_, source_.key, Side::kDialled));
  STEPPE_CO_TRY_VOID(co_await link_->write(as_bytes(own), greeted));

  STEPPE_CO_TRY(const std::string right, share_proof(*link_, source_.key, Side::kListened));
  STEPPE_CO_TRY(const std::string shown, co_await read_bytes(*link_, kProofBytes, greeted));
  if (!equal_in_constant_time(shown, right)) co_return Error(Code::kDenied, "it does not have the file's key");
  co_return Result<>();
}

io::Task<Result<>> NeighbourLink::ask(Range range, io::Deadline deadline) {
  std::array<char, kAskBytes> bytes{};
  store_le(bytes.data(), range.first);
  store_le(bytes.data() + 8, static_cast<uint32_t>(range.second));
  asked_ = range;
  co_return co_await link_->write(std::as_bytes(std::span(bytes)), std::move(deadline));
}

io::Task<Result<Piece>> NeighbourLink::exchange(Range range, std::stop_token stop) {
  if (!link_) STEPPE_CO_TRY_VOID(co_await dial(stop));
  const io::Deadline deadline = io::Deadline::in(loop_, patience_.piece, std::move(stop));
  if (!asked_) STEPPE_CO_TRY_VOID(co_await ask(range, deadline));

  STEPPE_CO_TRY(const std::string head, co_await read_bytes(*link_, sizeof(uint32_t), deadline));
  asked_.reset();
  const auto size = load_le<uint32_t>(head.data());
  if (size == kEndOfFile) co_return Piece{.rest = Piece::Rest::kNone};
  if (size > range.second) co_return Error(Code::kInvalid, "it sends more than was asked for");

  if (asks_ == Asks::kAhead && size > 0) STEPPE_CO_TRY_VOID(co_await ask({range.first + size, range.second}, deadline));
  STEPPE_CO_TRY(std::string bytes, co_await read_bytes(*link_, size, deadline));
  co_return Piece{std::move(bytes)};
}

io::Task<Result<Piece>> NeighbourLink::fetch(Source source, uint64_t offset, size_t most, std::stop_token stop) {
  const Range range(offset, std::min(most, kLargestNeighbourPiece));
  const bool is_same_source = source.address == source_.address && source.key.reveal() == source_.key.reveal();
  if (!is_same_source || (asked_ && *asked_ != range)) hang_up();
  source_ = std::move(source);

  Result<Piece> piece = co_await exchange(range, std::move(stop));
  if (!piece.ok()) hang_up();
  co_return piece;
}

}  // namespace steppe::images
