#include "agent/os/images/neighbour_source.h"

#include <algorithm>

namespace steppe::images {
namespace {

using namespace std::chrono_literals;

constexpr NeighbourLink::Patience kPatienceForNeighbour{.greeting = 4s, .piece = 6s};
constexpr Duration kPatienceForLeader = 3s, kAfterNoAnswer = 15s;
// The leader ends the wait for a source that gets nothing itself. This is for when no leader answers.
constexpr Duration kPatienceWithoutLeader = 30s;
// Nodes behind different routers can look like neighbours.
constexpr int kMaxFruitless = 4;
constexpr int kMaxAvoided = 32, kMaxRejections = 3;

}  // namespace

NeighbourSource::NeighbourSource(const Parts& parts, schema::SharedFile file)
    : parts_(parts),
      link_(parts.loop, parts.network, kPatienceForNeighbour, NeighbourLink::Asks::kAhead),
      report_due_(parts.loop.now()) {
  *download_.mutable_file() = std::move(file);
}

io::Task<void> NeighbourSource::report(uint64_t arrived, std::stop_token stop) {
  if (parts_.loop.now() < report_due_) co_return;

  schema::ContentShareRequest request;
  request.set_address(parts_.neighbours.address());
  request.set_key(parts_.neighbours.node_key().reveal());
  download_.set_arrived(arrived);
  *request.mutable_download() = download_;

  auto reply = co_await parts_.ask_leader(std::move(request), io::Deadline::in(parts_.loop, kPatienceForLeader, stop));
  const MonoTime now = parts_.loop.now();
  report_due_ = now + (reply.ok() || stop.stop_requested() ? kReportPeriod : kAfterNoAnswer);
  if (!reply.ok()) {
    parts_.logger.debug("the leader names no neighbour",
                        {{"digest", download_.file().digest()}, {"error", reply.error()}});
    co_return;
  }

  reported_at_ = now;
  download_.clear_was_wrong();
  download_.clear_wrong_source();

  // A new leader knows of nobody at first.
  if (std::exchange(has_delivered_, false) && reply->source_node_id().empty()) co_return;
  if (download_.origin_only()) reply->clear_source_node_id();
  if (reply->source_node_id() != source_.source_node_id()) {
    link_.hang_up();
    delivered_at_ = now;
  }
  source_ = *std::move(reply);
}

io::Task<Result<Piece>> NeighbourSource::read(uint64_t offset, size_t most, std::stop_token stop) {
  most = std::min(most, kLargestNeighbourPiece);
  NeighbourLink::Source from{source_.source_address(), Secret(source_.source_key())};
  STEPPE_CO_TRY(Piece piece, co_await link_.fetch(std::move(from), offset, most, std::move(stop)));

  const uint64_t promised = std::min<uint64_t>(most, source_.source_bytes() - std::min(source_.source_bytes(), offset));
  if (piece.bytes.size() < promised) co_return Error(Code::kCorrupt, "it sends less than it has reported");

  const MonoTime now = parts_.loop.now();
  if (piece.bytes.empty() && now - std::max(delivered_at_, reported_at_) > kPatienceWithoutLeader)
    co_return Error(Code::kTimeout, "it gets nothing itself");
  if (piece.bytes.empty()) co_return piece;

  if (offset != next_offset_) senders_.insert("");
  senders_.insert(source_.source_node_id());
  next_offset_ = offset + piece.bytes.size();
  delivered_at_ = now;
  has_delivered_ = true;
  fruitless_ = 0;
  co_return piece;
}

void NeighbourSource::leave_source() {
  source_.clear_source_node_id();
  link_.hang_up();
  has_delivered_ = false;
  report_due_ = parts_.loop.now();
}

io::Task<std::optional<Piece>> NeighbourSource::next(uint64_t offset, size_t most, std::stop_token stop) {
  while (!stop.stop_requested()) {
    co_await report(offset, stop);
    if (!has_source()) break;

    Result<Piece> piece = co_await read(offset, most, stop);
    if (piece.ok()) co_return *std::move(piece);
    if (stop.stop_requested()) break;

    parts_.logger.info(
        "a neighbour does not pass a file on",
        {{"address", source_.source_address()}, {"digest", download_.file().digest()}, {"why", piece.error()}});
    download_.add_avoid(source_.source_node_id());
    leave_source();
    if (++fruitless_ >= kMaxFruitless || download_.avoid_size() >= kMaxAvoided) give_up();
  }
  co_return std::nullopt;
}

void NeighbourSource::reject() {
  const std::string sender = senders_.size() == 1 && next_offset_ != 0 ? *senders_.begin() : "";
  parts_.logger.warn("a download has the wrong digest, and begins again",
                     {{"digest", download_.file().digest()}, {"neighbour", sender}});
  download_.set_was_wrong(true);
  download_.set_wrong_source(sender);
  if (!sender.empty()) download_.add_avoid(sender);

  senders_.clear();
  next_offset_ = 0;
  leave_source();
  if (++rejections_ >= kMaxRejections) give_up();
}

void NeighbourSource::give_up() {
  download_.set_origin_only(true);
  leave_source();
}

}  // namespace steppe::images
