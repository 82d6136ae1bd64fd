#include "agent/server/membership/snapshot_file.h"

#include <format>

#include "agent/state/packed.h"
#include "init/base/assert.h"
#include "init/frame/frame.h"

namespace steppe::server {
namespace {

constexpr uint16_t kFirst = 1, kSecond = 2;  // the tags of a frame's fields
constexpr uint32_t kMaxFrame = 2 << 20;
constexpr size_t kLeastFrame = frame::kHeaderSize;

Error damaged(uint64_t offset, std::string_view what) {
  return {Code::kCorrupt, std::format("the snapshot file is damaged at byte {}: {}", offset, what)};
}

Result<frame::Message> decode_any(ByteView bytes) {
  const auto type = load_le<uint16_t>(bytes.data() + 4);
  const bool known = type == frame::kSnapshotHead || type == frame::kSnapshotSlice || type == frame::kSnapshotEnd;
  return frame::decode(bytes, known ? type : uint16_t{frame::kSnapshotHead}, kSnapshotFileVersion, kMaxFrame);
}

// Of a file that does not begin with a frame of ours.
Error other_file(ByteView bytes) {
  const std::string_view text = as_text(bytes);
  const std::string_view what = text.starts_with("\x1f\x8b")
                                    ? "it looks like a compressed archive, as Nomad's snapshots are: "
                                      "their state cannot be read here"
                                    : "`operator snapshot save` writes them";
  return {Code::kInvalid, std::format("this is no snapshot file of Steppe; {}", what)};
}

}  // namespace

SnapshotFileWriter::SnapshotFileWriter(const schema::SnapshotFileHead& head, state::Snapshot snapshot)
    : head_(head), state_(std::move(snapshot)) {}

std::string SnapshotFileWriter::next_slice() {
  std::string slice = std::exchange(rest_, {});
  while (slice.size() < state::kMaxSlice) {
    const std::string chunk = state_.next_chunk();
    if (chunk.empty()) break;
    slice += chunk;
  }
  if (slice.size() > state::kMaxSlice) {
    rest_ = slice.substr(state::kMaxSlice);
    slice.resize(state::kMaxSlice);
  }
  return slice;
}

std::string SnapshotFileWriter::next() {
  if (at_ == At::kDone) return {};
  std::string out;
  if (at_ == At::kHead) {
    out = frame::Builder(frame::kSnapshotHead, kSnapshotFileVersion).text(kFirst, head_.SerializeAsString()).finish();
    at_ = At::kSlices;
  } else if (const std::string slice = next_slice(); !slice.empty()) {
    out = frame::Builder(frame::kSnapshotSlice, kSnapshotFileVersion)
              .integer(kFirst, slices_++)
              .text(kSecond, state::pack_slice(slice))
              .finish();
  } else {
    at_ = At::kDone;
    const Result<upgrade::Digest> sum = sum_.finish();
    STEPPE_ASSERT(sum.ok());
    return frame::Builder(frame::kSnapshotEnd, kSnapshotFileVersion)
        .integer(kFirst, slices_)
        .bytes(kSecond, *sum)
        .finish();
  }
  STEPPE_ASSERT(!out.empty());
  sum_.add(as_bytes(out));
  return out;
}

Result<std::vector<std::string>> SnapshotFileReader::feed(ByteView bytes) {
  std::vector<std::string> slices;
  buffer_.append(as_text(bytes));
  size_t used = 0;
  while (buffer_.size() - used >= kLeastFrame) {
    STEPPE_TRY(const size_t size, take_frame(as_bytes(std::string_view(buffer_).substr(used)), slices));
    if (size == 0) break;
    used += size;
    offset_ += size;
  }
  buffer_.erase(0, used);
  return slices;
}

// How long the frame was; 0 when some of it is still to come.
Result<size_t> SnapshotFileReader::take_frame(ByteView bytes, std::vector<std::string>& slices) {
  if (ended_) return damaged(offset_, "there are bytes after its end");
  if (!has_head_ && load_le<uint32_t>(bytes.data()) != frame::kMagic) return other_file(bytes);
  const Result<frame::Message> frame = decode_any(bytes);
  if (!frame.ok()) {
    if (frame.error().code() == Code::kUnavailable) return size_t{0};
    if (frame.error().code() == Code::kUnsupported)
      return Error(Code::kUnsupported, "the snapshot file was written by a newer version: use that one");
    return damaged(offset_, frame.error().message());
  }
  const ByteView whole = bytes.first(frame->size());
  if (!has_head_) {
    STEPPE_TRY_VOID(take_head(whole));
  } else if (frame->type() == frame::kSnapshotEnd) {
    STEPPE_TRY_VOID(take_end(whole));
  } else if (frame->type() != frame::kSnapshotSlice || frame->integer(kFirst, -1) != slices_) {
    return damaged(offset_, std::format("slice {} of the state is expected there", slices_));
  } else {
    ++slices_;
    slices.emplace_back(frame->text(kSecond));
  }
  if (!ended_) sum_.add(whole);
  return whole.size();
}

Result<> SnapshotFileReader::take_head(ByteView frame) {
  const Result<frame::Message> message = decode_any(frame);
  if (message->type() != frame::kSnapshotHead) return damaged(offset_, "the head is missing");
  const std::string_view text = message->text(kFirst);
  if (!head_.ParseFromArray(text.data(), static_cast<int>(text.size())))
    return damaged(offset_, "the head does not decode");
  has_head_ = true;
  return {};
}

Result<> SnapshotFileReader::take_end(ByteView frame) {
  const Result<frame::Message> message = decode_any(frame);
  if (message->integer(kFirst, -1) != slices_)
    return damaged(offset_, std::format("only {} slices came before its end", slices_));
  STEPPE_TRY(const upgrade::Digest sum, sum_.finish());
  if (message->text(kSecond) != as_text(sum)) return damaged(offset_, "the checksum over all of it differs");
  ended_ = true;
  return {};
}

Result<> SnapshotFileReader::finish() const {
  if (ended_ && buffer_.empty()) return {};
  if (offset_ + buffer_.size() == 0) return Error(Code::kInvalid, "the snapshot file is empty");
  const bool ours = has_head_ || (buffer_.size() >= 4 && load_le<uint32_t>(buffer_.data()) == frame::kMagic);
  if (!ours) return other_file(as_bytes(buffer_));
  return damaged(offset_ + buffer_.size(),
                 "it ends there, the rest is missing: it was cut off when it was saved or copied");
}

}  // namespace steppe::server
