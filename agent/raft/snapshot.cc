#include "agent/raft/snapshot.h"

#include <algorithm>
#include <format>

#include "agent/raft/node_transfer.h"
#include "agent/raft/wire.h"
#include "init/base/assert.h"

namespace steppe::raft {
namespace {

constexpr uint32_t kMagic = 0x4e535453;  // "STSN"
constexpr uint32_t kVersion = 1;
constexpr size_t kMaxHeader = 1 << 16;
constexpr size_t kHeaderStart = 16, kChunkStart = 8;

uint32_t chunk_seal(const SnapshotPoint& point, uint64_t number, std::string_view bytes) {
  const uint64_t place[3] = {point.index, point.term, number};
  return crc32c(as_bytes(bytes), crc32c(std::as_bytes(std::span(place))));
}

// u32 magic, u32 version, u32 length, u32 checksum of the rest, then {index, term, conf}
std::string encode_header(const SnapshotPoint& point) {
  WireWriter body;
  body.put_u64(point.index);
  body.put_u64(point.term);
  body.put_conf(point.conf);
  WireWriter header;
  header.put_u32(kMagic);
  header.put_u32(kVersion);
  header.put_u32(static_cast<uint32_t>(body.bytes().size()));
  header.put_u32(crc32c(as_bytes(body.bytes())));
  return header.take() + body.bytes();
}

// Of what follows the header's start.
Result<uint32_t> header_length(std::string_view head) {
  WireReader fields(head);
  const uint32_t magic = fields.u32();
  const uint32_t version = fields.u32();
  const uint32_t length = fields.u32();
  if (magic != kMagic || length > kMaxHeader) return Error(Code::kCorrupt, "its header is damaged");
  if (version > kVersion) {
    return Error(Code::kUnsupported,
                 std::format("format {}, this program reads up to {}: start the newer version again", version, kVersion));
  }
  return length;
}

Result<SnapshotPoint> decode_point(std::string_view head, std::string_view body) {
  const Error damaged(Code::kCorrupt, "its header is damaged");
  if (crc32c(as_bytes(body)) != load_le<uint32_t>(head.data() + 12)) return damaged;

  WireReader fields(body);
  SnapshotPoint point{fields.u64(), fields.u64(), fields.conf()};
  if (!fields.ok() || point.index == 0) return damaged;
  return point;
}

// Freeing hundreds of megabytes in one call holds up the log's syncs on the same disk for tenths of a second.
io::Task<Result<>> shrink_in_steps(io::Directory& directory, std::string name) {
  STEPPE_CO_TRY(const std::unique_ptr<io::File> file, co_await directory.open(std::move(name), io::OpenMode::kReadWrite));
  STEPPE_CO_TRY(uint64_t size, co_await file->size());
  while (size > kSyncedAtOnce) {
    size -= kSyncedAtOnce;
    STEPPE_CO_TRY_VOID(co_await file->truncate(size));
    STEPPE_CO_TRY_VOID(co_await file->sync());
  }
  co_return {};
}

}  // namespace

std::string SnapshotName::text() const { return std::format("snap-{:016x}-{:016x}", index, term); }

std::optional<SnapshotName> SnapshotName::parse(std::string_view name) {
  if (name.size() != 38 || !name.starts_with("snap-") || name[21] != '-') return std::nullopt;
  uint64_t values[2] = {0, 0};
  for (size_t i = 0; i < 32; ++i) {
    const char c = name[(i < 16 ? 5 : 6) + i];
    if (!((c >= '0' && c <= '9') || (c >= 'a' && c <= 'f'))) return std::nullopt;
    values[i / 16] = values[i / 16] << 4 | static_cast<uint64_t>(c <= '9' ? c - '0' : c - 'a' + 10);
  }
  return SnapshotName{values[0], values[1]};
}

io::Task<Result<std::unique_ptr<SnapshotWriter>>> SnapshotWriter::create(io::Directory& directory, std::string part, SnapshotPoint point) {
  auto opened = co_await directory.open(part, io::OpenMode::kCreate);
  if (!opened.ok()) co_return std::move(opened).error();
  std::unique_ptr<SnapshotWriter> writer(new SnapshotWriter(directory, std::move(part), std::move(point), *std::move(opened)));
  STEPPE_CO_TRY_VOID(co_await writer->file_->truncate(0));
  const std::string header = encode_header(writer->point_);
  STEPPE_CO_TRY_VOID(co_await writer->file_->write_at(0, as_bytes(header)));
  writer->end_ = header.size();
  co_return writer;
}

io::Task<Result<>> SnapshotWriter::put(std::string_view chunk) {
  WireWriter record;
  record.put_u32(static_cast<uint32_t>(chunk.size()));
  record.put_u32(chunk_seal(point_, chunks_++, chunk));
  const std::string bytes = record.take().append(chunk);
  STEPPE_CO_TRY_VOID(co_await file_->write_at(end_, as_bytes(bytes)));
  const uint64_t before = std::exchange(end_, end_ + bytes.size());
  if (before / kSyncedAtOnce != end_ / kSyncedAtOnce) STEPPE_CO_TRY_VOID(co_await file_->sync());
  co_return {};
}

io::Task<Result<>> SnapshotWriter::write(std::string chunk) {
  STEPPE_ASSERT(!chunk.empty() && chunk.size() <= kMaxSnapshotChunk);
  co_return co_await put(chunk);
}

io::Task<Result<>> SnapshotWriter::finish() {
  STEPPE_CO_TRY_VOID(co_await put({}));
  STEPPE_CO_TRY_VOID(co_await file_->sync());
  file_.reset();
  STEPPE_CO_TRY_VOID(co_await directory_.rename(part_, SnapshotName{point_.index, point_.term}.text()));
  co_return co_await directory_.sync();
}

io::Task<Result<>> SnapshotReader::feed(size_t count) {
  const auto bytes = std::make_unique_for_overwrite<char[]>(count);
  STEPPE_CO_TRY(const size_t got, co_await file_->read_at(at_, std::as_writable_bytes(std::span(bytes.get(), count))));
  if (got == 0) co_return Error(Code::kCorrupt, std::format("snapshot {}: it ends at byte {}", name_, at_));

  at_ += got;
  parser_.add({bytes.get(), got});
  co_return {};
}

io::Task<Result<std::unique_ptr<SnapshotReader>>> SnapshotReader::open(io::Directory& directory, std::string name) {
  auto opened = co_await directory.open(name, io::OpenMode::kRead);
  if (!opened.ok()) co_return std::move(opened).error();
  std::unique_ptr<SnapshotReader> reader(new SnapshotReader(std::move(name), *std::move(opened)));
  while (true) {
    STEPPE_CO_TRY_VOID(co_await reader->feed(kMaxHeader));
    STEPPE_CO_TRY(const bool whole, reader->parser_.read_header().wrap("snapshot " + reader->name_));
    if (whole) co_return reader;
  }
}

io::Task<Result<std::string>> SnapshotReader::next() {
  while (!parser_.ended()) {
    STEPPE_CO_TRY(const std::string_view chunk, parser_.next().wrap("snapshot " + name_));
    if (!chunk.empty()) co_return std::string(chunk);
    if (!parser_.ended()) STEPPE_CO_TRY_VOID(co_await feed(kMaxSnapshotChunk));
  }
  co_return std::string();
}

io::Task<Result<>> SnapshotReader::verify() {
  while (!parser_.ended()) STEPPE_CO_TRY_VOID(co_await next());
  co_return {};
}

void SnapshotParser::add(std::string_view bytes) {
  buffer_.erase(0, std::exchange(at_, 0));
  buffer_.append(bytes);
}

Result<bool> SnapshotParser::read_header() {
  if (point_) return true;

  const std::string_view all = buffer_;
  if (all.size() < kHeaderStart) return false;
  STEPPE_TRY(const uint32_t length, header_length(all));
  if (all.size() < kHeaderStart + length) return false;
  STEPPE_TRY(point_, decode_point(all, all.substr(kHeaderStart, length)));
  at_ = kHeaderStart + length;
  return true;
}

Result<std::string_view> SnapshotParser::next() {
  const std::string_view all = buffer_, none;
  STEPPE_TRY(const bool begun, read_header());
  if (!begun) return none;

  const std::string_view rest = all.substr(at_);
  if (ended_ && !rest.empty()) return Error(Code::kCorrupt, "it has bytes after its end");
  if (rest.size() < kChunkStart) return none;

  const auto damaged = [this] { return Error(Code::kCorrupt, std::format("chunk {} is damaged", chunks_)); };
  const auto length = load_le<uint32_t>(rest.data());
  if (length > kMaxSnapshotChunk) return damaged();
  const std::string_view chunk = rest.substr(kChunkStart, length);
  if (chunk.size() < length) return none;
  if (chunk_seal(*point_, chunks_, chunk) != load_le<uint32_t>(rest.data() + 4)) return damaged();

  at_ += kChunkStart + length;
  ++chunks_;
  ended_ = length == 0;
  return chunk;
}

Result<SnapshotPoint> SnapshotParser::finish() const {
  if (!ended_ || at_ != buffer_.size()) return Error(Code::kCorrupt, "it does not end with its end mark");
  return *point_;
}

io::Task<Result<std::vector<SnapshotName>>> list_snapshots(io::Directory& directory) {
  STEPPE_CO_TRY(const auto listing, co_await directory.list());
  std::vector<SnapshotName> names;
  for (const auto& item : listing) {
    if (const auto name = SnapshotName::parse(item.name)) names.push_back(*name);
  }
  std::ranges::reverse(names);  // the listing is sorted, the names sort as their numbers do
  co_return names;
}

io::Task<Result<SnapshotPoint>> find_newest_snapshot(io::Directory& directory) {
  STEPPE_CO_TRY(const auto names, co_await list_snapshots(directory));
  std::optional<Error> first;
  for (const SnapshotName& name : names) {
    auto reader = co_await SnapshotReader::open(directory, name.text());
    Result<> checked;
    if (reader.ok()) checked = co_await (*reader)->verify();
    else checked = reader.error();
    if (reader.ok() && checked.ok() && ((*reader)->point().index != name.index || (*reader)->point().term != name.term)) {
      checked = Error(Code::kCorrupt, std::format("snapshot {}: it holds another snapshot than its name says", name.text()));
    }
    if (checked.ok()) {
      // A program that was killed may have left its name in the kernel's memory only.
      STEPPE_CO_TRY_VOID(co_await directory.sync());
      co_return (*reader)->point();
    }
    if (checked.error().code() != Code::kCorrupt) co_return std::move(checked).error();
    if (!first) first = std::move(checked).error();
  }
  if (first) co_return *std::move(first);
  co_return SnapshotPoint{};
}

io::Task<Result<>> remove_old_snapshots(io::Directory& directory, Index keep) {
  STEPPE_CO_TRY(const auto names, co_await list_snapshots(directory));
  for (const SnapshotName& name : names) {
    if (name.index >= keep) continue;
    (void)co_await shrink_in_steps(directory, name.text());  // what is left goes at once
    STEPPE_CO_TRY_VOID(co_await directory.remove(name.text()));
  }
  co_return {};
}

io::Task<Result<>> remove_unfinished_snapshots(io::Directory& directory) {
  STEPPE_CO_TRY(const auto listing, co_await directory.list());
  for (const auto& item : listing) {
    if (item.name.ends_with(".part")) STEPPE_CO_TRY_VOID(co_await directory.remove(item.name));
  }
  co_return {};
}

}  // namespace steppe::raft
