#include "agent/raft/node_transfer.h"

#include <algorithm>
#include <format>

#include "agent/raft/message.h"
#include "agent/raft/wire.h"

namespace steppe::raft {
namespace {

constexpr Duration kStagedFor = std::chrono::seconds(30);  // without a new piece
constexpr std::string_view kHandoverContext = "CampaignTransfer";  // The engine marks such a request for votes.

// What a slow machine takes to check or install a snapshot: 4 MB a second.
Duration time_to_read(uint64_t bytes) { return std::chrono::microseconds(bytes / 4); }

}  // namespace

std::string encode_frame(const ChunkFrame& frame) {
  WireWriter writer;
  writer.put_u8(static_cast<uint8_t>(FrameKind::kChunk));
  for (const uint64_t value : {frame.transfer, frame.index, frame.term, frame.offset, frame.total}) writer.put_u64(value);
  writer.put_blob(frame.bytes);
  return writer.take();
}

std::string encode_frame(const ChunkAckFrame& frame) {
  WireWriter writer;
  writer.put_u8(static_cast<uint8_t>(FrameKind::kChunkAck));
  writer.put_u64(frame.transfer);
  writer.put_u64(frame.next);
  return writer.take();
}

std::optional<ChunkFrame> decode_chunk(std::string_view bytes) {
  WireReader reader(bytes);
  reader.u8();
  ChunkFrame frame;
  for (uint64_t* value : {&frame.transfer, &frame.index, &frame.term, &frame.offset, &frame.total}) *value = reader.u64();
  frame.bytes = reader.blob();
  const bool sane = reader.at_end() && frame.index != 0 && frame.total <= kMaxSnapshotFile && frame.bytes.size() <= kChunkBytes &&
                    frame.offset <= frame.total && frame.bytes.size() <= frame.total - frame.offset && !frame.bytes.empty();
  if (!sane) return std::nullopt;
  return frame;
}

std::optional<ChunkAckFrame> decode_chunk_ack(std::string_view bytes) {
  WireReader reader(bytes);
  reader.u8();
  const ChunkAckFrame frame{reader.u64(), reader.u64()};
  if (!reader.at_end()) return std::nullopt;
  return frame;
}

void Node::send(std::vector<OutgoingMessage> messages) {
  if (messages.empty()) return;
  notices_.filter(messages, parts_.loop.now());
  transmit(std::move(messages));
}

void Node::transmit(std::vector<OutgoingMessage> messages) {
  parts_.loop.cancel_timer(std::exchange(notice_timer_, 0));
  if (const std::optional<MonoTime> due = notices_.next_due())
    notice_timer_ = parts_.loop.start_timer(*due, [this] { transmit(notices_.take_due(parts_.loop.now())); });

  for (OutgoingMessage& message : messages) {
    if (message.snapshot_index != 0) {
      scope_.spawn(send_snapshot(std::move(message)));
      continue;
    }
    if (message.type == std::to_underlying(MessageType::kHeartbeat)) last_heartbeats_[message.to] = message;
    std::string frame(1, static_cast<char>(FrameKind::kMessage));
    frame += message.bytes;
    parts_.transport.send(message.to, std::move(frame));
  }
}

void Node::broadcast(const std::string& frame) {
  for (const PeerProgress& member : engine_->progress()) {
    if (member.peer != settings_.id) parts_.transport.send(member.peer, frame);
  }
}

void Node::announce_stop() {
  if (!check_running().ok() || leadership_.role != Role::kLeader) return;

  WireWriter writer;
  writer.put_u8(std::to_underlying(FrameKind::kStopping));
  writer.put_u64(leadership_.term);
  broadcast(writer.take());
}

// To Raft these are duplicates, which any network may deliver.
void Node::repeat_heartbeats() {
  const EngineStatus status = engine_->status();
  std::erase_if(last_heartbeats_, [&](const auto& last) {
    const auto message = decode_message(as_bytes(last.second.bytes));
    return status.role != Role::kLeader || !message.ok() || message->term != status.term;
  });

  // A new leader's first sync comes before its first heartbeat.
  for (const PeerProgress& member : engine_->progress()) {
    if (status.role != Role::kLeader || member.peer == settings_.id || last_heartbeats_.contains(member.peer)) continue;
    const Message first{.type = MessageType::kHeartbeat,
                        .to = member.peer,
                        .from = settings_.id,
                        .term = status.term,
                        .commit = std::min(member.match, status.commit)};
    last_heartbeats_[first.to] = {.to = first.to, .type = std::to_underlying(first.type), .bytes = encode_message(first)};
  }

  std::vector<OutgoingMessage> again;
  again.reserve(last_heartbeats_.size());
  for (const auto& [peer, heartbeat] : last_heartbeats_) again.push_back(heartbeat);
  transmit(std::move(again));
}

// Without a context, the answer confirms no read and acknowledges no entry. It only says that this member is there.
void Node::answer_heartbeat(const Message& heartbeat) {
  if (heartbeat.term != engine_->status().term) return;

  const MessageType type = MessageType::kHeartbeatResponse;
  const Message answer{.type = type, .to = heartbeat.from, .from = settings_.id, .term = heartbeat.term};
  transmit({{.to = answer.to, .type = std::to_underlying(type), .bytes = encode_message(answer)}});
}

io::Task<void> Node::send_snapshot(OutgoingMessage message) {
  if (transfers_.contains(message.to)) co_return;  // one at a time; its end is reported
  Transfer transfer(parts_.loop);
  transfer.id = next_transfer_++ | parts_.rng.next() << 32;
  transfers_.emplace(message.to, &transfer);
  bool sent = false;
  const auto decoded = decode_message(as_bytes(message.bytes));
  if (decoded.ok()) {
    const SnapshotPoint point = decoded->snapshot;
    transfer.index = point.index;
    catching_up_[message.to] = {.index = point.index};
    auto file = co_await parts_.directory.open(SnapshotName{point.index, point.term}.text(), io::OpenMode::kRead);
    if (file.ok()) {
      const auto size = co_await (*file)->size();
      ChunkFrame head{.transfer = transfer.id, .index = point.index, .term = point.term, .total = size.ok() ? *size : 0};
      if (head.total != 0) sent = co_await send_chunks(message.to, transfer, **file, head);
      if (const auto need = catching_up_.find(message.to); sent && need != catching_up_.end())
        need->second.until = parts_.loop.now() + time_to_read(head.total);
    }
  }
  transfers_.erase(message.to);
  if (failed_ || scope_.token().stop_requested()) co_return;
  if (sent) {
    std::string frame(1, static_cast<char>(FrameKind::kMessage));
    frame += message.bytes;
    parts_.transport.send(message.to, std::move(frame));
  }
  engine_->report_snapshot(message.to, sent);
  kick();
}

// Go-back-N: the receiver takes pieces in order only. Each answer that brings progress widens the window; a timeout
// narrows it to one piece, so a slow link is not flooded with repetitions.
io::Task<bool> Node::send_chunks(PeerId to, Transfer& transfer, io::File& file, ChunkFrame head) {
  const uint64_t total = head.total;
  uint64_t next = 0, window = 1;
  int64_t timeouts = 0;
  while (transfer.acked < total) {
    if (leadership_.role != Role::kLeader) co_return false;
    const uint64_t acked = transfer.acked;
    for (next = std::max(next, acked); next < std::min(total, acked + window * kChunkBytes); next += kChunkBytes) {
      head.offset = next;
      head.bytes.resize(std::min<uint64_t>(kChunkBytes, total - next));
      const auto count = co_await file.read_at(next, std::as_writable_bytes(std::span(head.bytes)));
      if (!count.ok() || *count != head.bytes.size()) co_return false;
      parts_.transport.send(to, encode_frame(head));
    }
    const io::Deadline deadline = io::Deadline::in(parts_.loop, settings_.snapshot_chunk_timeout, scope_.token());
    for (Result<> heard; heard.ok() && transfer.acked == acked && !transfer.refused;) {
      transfer.changed.reset();
      heard = co_await transfer.changed.wait(deadline);
    }
    if (transfer.refused || failed_ || scope_.token().stop_requested()) co_return false;
    if (transfer.acked > acked) {
      timeouts = 0;
      window = std::min(window + 1, kChunksInFlight);
      continue;
    }
    // The last piece is answered once the whole file is checked.
    const Duration check = total - acked <= kChunkBytes ? time_to_read(total) : Duration::zero();
    if (++timeouts >= kChunkAttempts + check / settings_.snapshot_chunk_timeout) co_return false;
    next = acked;
    window = 1;
  }
  co_return true;
}

// A peer goes on from the snapshot that it was sent. Were the entries behind that one dropped meanwhile, it would need
// another, and under steady writes a large state would never arrive.
Index Node::spare_for_peers(Index compact_to, uint64_t log_bytes) {
  for (auto& [peer, need] : catching_up_) need.log_bytes += log_bytes;
  std::erase_if(catching_up_, [this](const auto& one) {
    const bool late = !transfers_.contains(one.first) && parts_.loop.now() >= one.second.until;
    return late || one.second.log_bytes > kMaxSparedLog || leadership_.role != Role::kLeader;
  });
  for (const PeerProgress& peer : engine_->progress()) {
    const auto need = catching_up_.find(peer.peer);
    if (need == catching_up_.end()) continue;
    // A peer is silent while it installs; afterwards silence means that it is gone.
    if (peer.match >= need->second.index && !peer.recently_active) catching_up_.erase(need);
    else compact_to = std::min(compact_to, std::max(need->second.index, peer.match));
  }
  return compact_to;
}

void Node::receive(PeerId from, std::string bytes) {
  if (!check_running().ok() || bytes.empty() || diverged_) return;
  switch (static_cast<FrameKind>(bytes[0])) {
    case FrameKind::kMessage: return receive_message(std::string_view(bytes).substr(1));
    case FrameKind::kChunk: (void)incoming_->frames.try_push({from, std::move(bytes)}); return;  // full: it comes again
    case FrameKind::kChunkAck: {
      const auto ack = decode_chunk_ack(bytes);
      const auto found = transfers_.find(from);
      if (!ack || found == transfers_.end() || found->second->id != ack->transfer) return;
      if (ack->next == ChunkAckFrame::kRefused) found->second->refused = true;
      else found->second->acked = std::max(found->second->acked, ack->next);
      found->second->changed.set();
      return;
    }
    case FrameKind::kProbe:
    case FrameKind::kProbeAnswer:
      if (auto answer = timing_.receive(from, bytes, parts_.loop.now())) parts_.transport.send(from, *std::move(answer));
      return;
    case FrameKind::kStopping: planned_term_ = WireReader(std::string_view(bytes).substr(1)).u64() + 1; return;
  }
  ++refused_messages_;
}

// A leader of this term or a later one has every entry that was applied here, and terms never fall along a log.
bool Node::contradicts_applied(const Message& message) const {
  const auto contradicts = [this](Index index, Term term) {
    return (index <= applied_ && term > applied_term_) || (index >= applied_ && term < applied_term_);
  };
  bool found = false;
  if (message.type == MessageType::kSnapshot) found = contradicts(message.snapshot.index, message.snapshot.term);
  if (message.type == MessageType::kAppend) {
    found = contradicts(message.index, message.log_term) ||
            std::ranges::any_of(message.entries, [&](const Entry& entry) { return contradicts(entry.index, entry.term); });
  }
  return found && message.term >= engine_->status().term;
}

void Node::diverge(const Error& error) {
  diverged_ = true;
  parts_.on_diverged(error);
}

void Node::note_message(const Message& message) {
  if (message.type == MessageType::kTimeoutNow) planned_term_ = message.term + 1;
  if (message.type == MessageType::kRequestVote && message.context == kHandoverContext) planned_term_ = message.term;

  const bool answer = message.type == MessageType::kHeartbeatResponse || message.type == MessageType::kAppendResponse;
  if (answer && !message.reject) answered_[message.from] = parts_.loop.now();
  if (message.type != MessageType::kAppend && message.type != MessageType::kHeartbeat) return;
  answered_[message.from] = parts_.loop.now();  // Its successor then knows for how long it has been silent.
  leader_gone_ = false;
  if (abstains_since_ && engine_->status().last_index >= message.commit) abstains_since_.reset();
  note_commit(message.commit);
}

void Node::receive_message(std::string_view bytes) {
  const auto message = decode_message(as_bytes(bytes));
  if (message.ok() && parts_.on_diverged && contradicts_applied(*message)) {
    return diverge(Error(Code::kCorrupt, std::format("the leader's log lacks entries that this server has applied (up to index {}): another server has lost acknowledged writes, for example by starting from an old copy of its directory", applied_)));
  }
  const bool asks_for_vote =
      message.ok() && (message->type == MessageType::kRequestVote || message->type == MessageType::kRequestPreVote);
  if (asks_for_vote && abstains_since_) return;
  if (message.ok() && message->type == MessageType::kSnapshot) {
    // Its content comes first; a message without it is late, the leader will send another.
    const auto& whole = incoming_->whole;
    if (!whole || whole->index != message->snapshot.index || whole->term != message->snapshot.term || restoring_) return;
  }
  const Result<> stepped = engine_->step(as_bytes(bytes));
  if (stepped.ok() && message.ok() && message->type == MessageType::kSnapshot) incoming_->accepted = true;
  if (stepped.ok() && message.ok()) note_message(*message);
  if (stepped.ok() && message.ok() && message->type == MessageType::kHeartbeat && disk_is_slow())
    answer_heartbeat(*message);
  if (!stepped.ok() && stepped.error().code() == Code::kCorrupt && parts_.on_diverged) {
    return diverge(Error(Code::kCorrupt, std::format("this server's log ends at index {}, but it has acknowledged later entries: its disk went back in time", engine_->status().last_index)));
  }
  if (!stepped.ok() && stepped.error().code() != Code::kUnavailable) {
    ++refused_messages_;
    const auto level = stepped.error().code() == Code::kCorrupt ? log::Level::kError : log::Level::kDebug;
    if (level == log::Level::kError) parts_.logger.error("a peer's message was refused", {{"error", stepped.error()}});
    else parts_.logger.debug("a peer's message was refused", {{"error", stepped.error()}});
  }
  kick();
}

io::Task<void> Node::receive_chunks() {
  while (!scope_.token().stop_requested()) {
    co_await io::yield(parts_.loop);  // staging a piece takes a millisecond
    io::Deadline until{.stop = scope_.token()};
    if (incoming_->receiver || incoming_->staged) until.at = parts_.loop.now() + kStagedFor;
    auto next = co_await incoming_->frames.pop(until);
    if (!next.ok()) {
      // The leader may have gone. Should it go on after all, the state is restored from the file.
      if (incoming_->receiver) incoming_->staged = incoming_->receiver->take_staged();
      incoming_->staged.reset();
      continue;
    }

    const PeerId from = next->first;
    const auto frame = decode_chunk(next->second);
    if (!frame) {
      ++refused_messages_;
      continue;
    }
    const Result<> taken = co_await take_chunk(from, *frame);
    if (taken.ok()) continue;
    parts_.logger.warn("a snapshot from the leader was not installed", {{"index", frame->index}, {"error", taken.error()}});
    co_await incoming_->drop_receiver();
    incoming_->transfer = 0;
    parts_.transport.send(from, encode_frame(ChunkAckFrame{frame->transfer, ChunkAckFrame::kRefused}));
  }

  incoming_->staged.reset();
  co_await incoming_->drop_receiver();
}

io::Task<void> Node::Incoming::drop_receiver() {
  if (receiver) co_await receiver->settle();
  receiver.reset();
}

io::Task<Result<>> Node::take_chunk(PeerId from, const ChunkFrame& frame) {
  Incoming& incoming = *incoming_;
  const auto answer = [&](uint64_t next) { parts_.transport.send(from, encode_frame(ChunkAckFrame{frame.transfer, next})); };
  note_commit(frame.index);
  if (incoming.accepted) co_return {};  // its file must stay as it is; the piece comes again
  if (incoming.transfer != frame.transfer || incoming.from != from) {
    if (frame.offset != 0) co_return {};  // of an attempt that was given up
    incoming.whole.reset();
    incoming.staged.reset();
    co_await incoming.drop_receiver();
    auto opened = co_await parts_.directory.open(kReceivePart, io::OpenMode::kCreate);
    if (!opened.ok()) co_return std::move(opened).error();
    STEPPE_CO_TRY_VOID(co_await (*opened)->truncate(0));
    incoming.receiver = std::make_unique<SnapshotReceiver>(parts_.loop, *std::move(opened), parts_.machine.stage());
    incoming.transfer = frame.transfer;
    incoming.from = from;
    incoming.received = 0;
  }
  if (frame.offset != incoming.received || !incoming.receiver) {
    answer(incoming.received);
    co_return {};
  }
  STEPPE_CO_TRY_VOID(co_await incoming.receiver->append(frame.bytes));
  incoming.received += frame.bytes.size();
  if (incoming.received == frame.total) {
    STEPPE_CO_TRY(const SnapshotPoint point, co_await incoming.receiver->finish());
    if (point.index != frame.index || point.term != frame.term) co_return Error(Code::kCorrupt, "another snapshot than announced");
    incoming.whole = point;
    incoming.staged = incoming.receiver->take_staged();
    incoming.receiver.reset();
  }
  answer(incoming.received);
  co_return {};
}

// The file is durable under its temporary name; the engine decided to take it.
io::Task<Result<>> Node::install(SnapshotPoint point) {
  if (!incoming_->whole || incoming_->whole->index != point.index || incoming_->whole->term != point.term) {
    co_return Error(Code::kUnavailable, "the content of the accepted snapshot was replaced by another one's");
  }
  STEPPE_CO_TRY_VOID(co_await parts_.directory.rename(kReceivePart, SnapshotName{point.index, point.term}.text()));
  STEPPE_CO_TRY_VOID(co_await parts_.directory.sync());
  // Only now may another transfer make a new file under the temporary name: opened before the rename, it
  // would write into this snapshot.
  staged_ = std::move(incoming_->staged);
  snapshot_size_ = incoming_->received;
  incoming_->whole.reset();
  incoming_->transfer = 0;
  incoming_->accepted = false;
  co_return {};
}

}  // namespace steppe::raft
