#include "agent/http/list_encoder.h"

#include <google/protobuf/message.h>
#include <zlib.h>

#include "agent/schema/codec.h"
#include "init/base/assert.h"

// Each run is deflated by itself and flushed to a byte's end, so that any runs in a row are one deflate stream
// (RFC 1951). A list is one gzip member around them (RFC 1952), whose checksum is combined from theirs.
namespace steppe::http {
namespace {

constexpr size_t kRowsOnLoop = 8;  // cost less than the way to the pool and back
constexpr size_t kRowsInTurn = 256;
constexpr size_t kPieceBookkeeping = 256;  // bytes
constexpr Duration kKeptUnused = std::chrono::seconds(30);

constexpr std::string_view kGzipHead("\x1f\x8b\x08\0\0\0\0\0\0\x03", 10);
constexpr std::string_view kLastBlock("\x01\x01\0\xfe\xff]", 6);  // final, stored, of one byte

// A newer version of the same rows takes the older one's slot.
uint64_t slot_of(const endpoint::Listing::Run& run, Coding coding) {
  return run.place << 2 | uint64_t{run.begin == 0} << 1 | uint64_t{coding == Coding::kGzip};
}

uLong checksum_after(uLong before, std::string_view text) {
  return crc32_z(before, reinterpret_cast<const Bytef*>(text.data()), text.size());
}

std::string deflate_unfinished(std::string text) {
  static constexpr int kRawWindow = -15, kMemoryLevel = 8;
  static constexpr size_t kFlushMark = 16;  // deflateBound() does not count it
  z_stream stream{};
  const int begun = deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, kRawWindow, kMemoryLevel, Z_DEFAULT_STRATEGY);
  STEPPE_ASSERT(begun == Z_OK);
  std::string out(deflateBound(&stream, text.size()) + kFlushMark, '\0');
  stream.next_in = reinterpret_cast<Bytef*>(text.data());
  stream.avail_in = static_cast<uInt>(text.size());
  stream.next_out = reinterpret_cast<Bytef*>(out.data());
  stream.avail_out = static_cast<uInt>(out.size());
  const int flushed = deflate(&stream, Z_SYNC_FLUSH);
  STEPPE_ASSERT(flushed == Z_OK && stream.avail_in == 0 && stream.avail_out > 0);
  out.resize(stream.total_out);
  deflateEnd(&stream);
  return out;
}

}  // namespace

// The rows of one run, each after its '[' or ','.
struct ListEncoder::Piece {
  uint64_t slot = 0;
  std::string name;
  std::string bytes;
  uLong checksum = 0;  // of the text, where the bytes are deflated
  size_t text_size = 0;

  size_t cost() const { return name.size() + bytes.size() + kPieceBookkeeping; }
};

std::shared_ptr<const ListEncoder::Piece> ListEncoder::make(const endpoint::Listing& listing, size_t run,
                                                            Coding coding) {
  const endpoint::Listing::Run& rows = listing.runs[run];
  std::string text;
  for (size_t row = rows.begin; row < rows.end; ++row) {
    text.push_back(row == 0 ? '[' : ',');
    json::Writer writer(&text);
    schema::write_json(*listing.make(row), &writer);
  }
  Piece piece{.slot = slot_of(rows, coding), .name = rows.name, .text_size = text.size()};
  if (coding == Coding::kGzip) piece.checksum = checksum_after(0, text);
  piece.bytes = coding == Coding::kGzip ? deflate_unfinished(std::move(text)) : std::move(text);
  piece.bytes.shrink_to_fit();
  return std::make_shared<const Piece>(std::move(piece));
}

BodyParts ListEncoder::join(const Pieces& pieces, Coding coding) {
  BodyParts parts;
  parts.reserve(pieces.size() + 2);
  std::string end = "]";
  if (coding == Coding::kGzip) {
    parts.push_back(std::make_shared<const std::string>(kGzipHead));
    uLong checksum = 0;
    uLong size = end.size();
    for (const auto& piece : pieces) {
      checksum = crc32_combine(checksum, piece->checksum, static_cast<z_off_t>(piece->text_size));
      size += piece->text_size;
    }
    checksum = checksum_after(checksum, end);
    end = kLastBlock;
    for (const uLong word : {checksum, size}) {
      for (int shift = 0; shift < 32; shift += 8) end.push_back(static_cast<char>(word >> shift));
    }
  }
  for (const auto& piece : pieces) parts.emplace_back(piece, &piece->bytes);
  parts.push_back(std::make_shared<const std::string>(std::move(end)));
  return parts;
}

io::Task<BodyParts> ListEncoder::encode(const endpoint::Listing& listing, Coding coding) {
  STEPPE_ASSERT(!listing.runs.empty());
  // All are looked for before any is made: a list beyond the limit would else push out the runs that it needs next.
  Pieces pieces;
  pieces.reserve(listing.runs.size());
  size_t missing_rows = 0;
  for (const endpoint::Listing::Run& run : listing.runs) {
    if (!pieces.emplace_back(find(run, coding))) missing_rows += run.end - run.begin;
  }
  forget_unused();

  for (size_t run = 0; run < pieces.size(); ++run) {
    if (pieces[run]) continue;
    if (missing_rows > kRowsOnLoop) {
      co_await make_some(listing, coding, run, pieces);
    } else {
      pieces[run] = make(listing, run, coding);
      keep(pieces[run]);
    }
  }
  co_return join(pieces, coding);
}

io::Task<void> ListEncoder::make_some(const endpoint::Listing& listing, Coding coding, size_t from, Pieces& pieces) {
  const Result<io::Permits::Held> turn = co_await pool_turns_.take();
  std::vector<size_t> gaps;
  for (size_t run = from, rows = 0; run < pieces.size() && rows < kRowsInTurn; ++run) {
    // Whoever had the turn before may have made it.
    if (!pieces[run]) pieces[run] = find(listing.runs[run], coding);
    if (pieces[run]) continue;
    gaps.push_back(run);
    rows += listing.runs[run].end - listing.runs[run].begin;
  }
  if (gaps.empty()) co_return;
  const auto work = [&] {
    for (const size_t run : gaps) pieces[run] = make(listing, run, coding);
    return true;
  };
  co_await io::run_blocking(loop_, work);
  for (const size_t run : gaps) keep(pieces[run]);
}

std::shared_ptr<const ListEncoder::Piece> ListEncoder::find(const endpoint::Listing::Run& run, Coding coding) {
  const auto found = by_slot_.find(slot_of(run, coding));
  if (found == by_slot_.end() || found->second->piece->name != run.name) return nullptr;
  by_use_.splice(by_use_.begin(), by_use_, found->second);
  by_use_.front().used = loop_.now();
  return by_use_.front().piece;
}

void ListEncoder::keep(const std::shared_ptr<const Piece>& piece) {
  forget(piece->slot);
  if (piece->cost() > limit_.count) return;
  by_use_.push_front({.piece = piece, .used = loop_.now()});
  by_slot_[piece->slot] = by_use_.begin();
  kept_ += piece->cost();
  while (kept_ > limit_.count) forget(by_use_.back().piece->slot);
}

// No newer version takes the slot of rows that were deleted, so they would fill the limit even in a small cluster.
void ListEncoder::forget_unused() {
  while (!by_use_.empty() && loop_.now() - by_use_.back().used > kKeptUnused) forget(by_use_.back().piece->slot);
}

void ListEncoder::forget(uint64_t slot) {
  const auto found = by_slot_.find(slot);
  if (found == by_slot_.end()) return;
  kept_ -= found->second->piece->cost();
  by_use_.erase(found->second);
  by_slot_.erase(found);
}

}  // namespace steppe::http
