#include "agent/changes/journal/journal.h"

#include <algorithm>
#include <vector>

namespace steppe::changes {
namespace {

// Records expire with their segment, so none stays more than this beyond its time.
constexpr Duration kSegmentSpan = std::chrono::days(1);
// Each file counts for this much at least, which bounds their number.
constexpr uint64_t kLeastSegmentBytes = 8 << 10;

io::Task<Result<std::string>> read_range(io::File& file, uint64_t offset, size_t length) {
  std::string bytes(length, '\0');
  STEPPE_CO_TRY(const size_t got, co_await file.read_at(offset, std::as_writable_bytes(std::span(bytes))));
  bytes.resize(got);
  co_return bytes;
}

}  // namespace

io::Task<Result<>> Journal::open() {
  STEPPE_CO_TRY(const std::vector<io::Directory::Entry> entries, co_await directory_.list());
  for (const io::Directory::Entry& entry : entries) {
    if (const auto name = SegmentName::parse(entry.name))
      STEPPE_CO_TRY_VOID((co_await recover(entry.name, *name)).wrap(entry.name));
  }
  grown_.pulse();
  co_return Result<>();
}

io::Task<Result<>> Journal::recover(const std::string& file_name, SegmentName name) {
  STEPPE_CO_TRY(const auto file, co_await directory_.open(file_name, io::OpenMode::kReadWrite));
  STEPPE_CO_TRY(const uint64_t size, co_await file->size());
  const uint64_t from = size - std::min<uint64_t>(size, 2 * kPieceBytes);
  STEPPE_CO_TRY(const std::string tail, co_await read_range(*file, from, size - from));

  const std::string_view whole = whole_lines(tail);
  if (whole.size() < tail.size()) {
    STEPPE_CO_TRY_VOID(co_await file->truncate(from + whole.size()));
    STEPPE_CO_TRY_VOID(co_await file->sync());
  }
  segments_[file_name] = {name, from + whole.size(), std::max(name.begin, newest_time(whole)), ++version_};
  co_return Result<>();
}

// A write that is repeated goes to the same offset. So its pages are dirty again after a failed sync, too.
io::Task<Result<>> Journal::write(const std::string& file_name, SegmentName name, std::string_view piece) {
  const uint64_t offset = size_of(file_name);
  STEPPE_CO_TRY(const auto file, co_await directory_.open(file_name, io::OpenMode::kCreate));
  STEPPE_CO_TRY_VOID(co_await file->write_and_sync(offset, as_bytes(piece), io::Meanwhile::kOthers));
  if (offset == 0) STEPPE_CO_TRY_VOID(co_await directory_.sync());

  Segment& segment = segments_[file_name];
  segment = {name, offset + piece.size(), std::max({segment.newest, name.begin, newest_time(piece)}), ++version_};
  grown_.pulse();
  co_return Result<>();
}

io::Task<Result<>> Journal::append(Shelf shelf, std::string_view lines) {
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await writing_.take());
  std::optional<SegmentName>& own = own_[static_cast<size_t>(shelf)];
  const int64_t now = loop_.wall().unix_ns;
  const uint64_t size = own ? size_of(own->text()) : 0;
  // Times rise within a segment, also when the clock is set back.
  const bool is_over = size > 0 && (size >= kSegmentBytes || now - own->begin >= kSegmentSpan.count() ||
                                    time_of_line(lines) < segments_.at(own->text()).newest);
  if (!own || is_over) {
    SegmentName fresh{shelf, time_of_line(lines), origin_};
    while (segments_.contains(fresh.text())) --fresh.begin;
    own = fresh;
  }

  const SegmentName name = *own;
  co_return co_await write(name.text(), name, lines);
}

io::Task<Result<>> Journal::append_copy(const std::string& name, uint64_t offset, std::string_view piece) {
  const std::optional<SegmentName> parsed = SegmentName::parse(name);
  if (!parsed || piece.size() > kPieceBytes || offset > 2 * kSegmentBytes)
    co_return Error(Code::kInvalid, "a server has sent what is no piece of a segment");

  STEPPE_CO_TRY(const io::Permits::Held turn, co_await writing_.take());
  if (size_of(name) != offset || parsed->origin == origin_) co_return Result<>();
  co_return co_await write(name, *parsed, piece);
}

uint64_t Journal::size_of(const std::string& name) const {
  const auto found = segments_.find(name);
  return found == segments_.end() ? 0 : found->second.size;
}

int64_t Journal::oldest_kept(Shelf shelf) const {
  return std::max(displaced_[static_cast<size_t>(shelf)] + 1, loop_.wall().unix_ns - kRecordsKept.count());
}

bool Journal::lacks(const std::string& name, uint64_t size, int64_t newest) const {
  const std::optional<SegmentName> parsed = SegmentName::parse(name);
  return parsed && parsed->origin != origin_ && size > size_of(name) && newest >= oldest_kept(parsed->shelf);
}

io::Task<Result<std::string>> Journal::read(std::string name, uint64_t offset, size_t limit) {
  const uint64_t size = size_of(name);
  if (offset >= size) co_return std::string();

  const auto file = co_await directory_.open(name, io::OpenMode::kRead);
  if (!file.ok() && file.error().code() == Code::kNotFound) co_return std::string();
  if (!file.ok()) co_return file.error();
  co_return co_await read_range(**file, offset, std::min<uint64_t>(limit, size - offset));
}

io::Task<Result<>> Journal::trim() {
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await writing_.take());
  std::vector<Segments::iterator> newest_first;
  for (auto at = segments_.begin(); at != segments_.end(); ++at) newest_first.push_back(at);
  std::ranges::stable_sort(newest_first, std::greater(), [](Segments::iterator at) { return at->second.newest; });

  const int64_t expired = loop_.wall().unix_ns - kRecordsKept.count();
  std::array<uint64_t, kShelves.size()> used{};
  for (const Segments::iterator at : newest_first) {
    const Segment& segment = at->second;
    const auto shelf = static_cast<size_t>(segment.name.shelf);
    used[shelf] += std::max(segment.size, kLeastSegmentBytes);
    const bool has_room = used[shelf] <= kShelves[shelf].room.count;
    if (has_room && segment.newest >= expired) continue;

    const Result<> removed = co_await directory_.remove(at->first);
    if (!removed.ok() && removed.error().code() != Code::kNotFound) co_return removed;
    if (!has_room) displaced_[shelf] = std::max(displaced_[shelf], segment.newest);
    if (own_[shelf] && own_[shelf]->text() == at->first) own_[shelf].reset();
    segments_.erase(at);
  }
  co_return Result<>();
}

}  // namespace steppe::changes
