#include "agent/changes/journal/segment.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"

namespace steppe::changes {
namespace {

constexpr std::string_view kFormat = "changes-1";

}  // namespace

std::optional<SegmentName> SegmentName::parse(std::string_view name) {
  const std::vector<std::string_view> parts = split(name, '.');
  if (parts.size() != 4 || parts[0] != kFormat) return std::nullopt;

  const auto* rule = std::ranges::find(kShelves, parts[1], &ShelfRule::name);
  const Result<int64_t> begin = parse_int(parts[2]);
  const Result<uint64_t> origin = parse_uint(parts[3]);
  if (rule == kShelves.end() || !begin.ok() || !origin.ok()) return std::nullopt;
  return SegmentName{rule->shelf, *begin, *origin};
}

std::string SegmentName::text() const {
  return std::format("{}.{}.{}.{}", kFormat, kShelves[static_cast<size_t>(shelf)].name, begin, origin);
}

std::string_view first_piece(std::string_view lines) {
  const std::string_view piece = lines.substr(0, kPieceBytes);
  const size_t last_break = piece.rfind('\n');
  return last_break == std::string_view::npos ? piece : piece.substr(0, last_break + 1);
}

// A sector that was not written reads as zeros, which JSON never has.
std::string_view whole_lines(std::string_view tail) {
  const std::string_view before_hole = tail.substr(0, tail.find('\0'));
  return before_hole.substr(0, before_hole.rfind('\n') + 1);
}

int64_t time_of_line(std::string_view line) {
  constexpr std::string_view kStart = R"({"Time":")";
  if (!line.starts_with(kStart)) return 0;

  line.remove_prefix(kStart.size());
  return parse_rfc3339(line.substr(0, line.find('"'))).value_or(WallTime()).unix_ns;
}

std::string_view take_last_line(std::string_view& lines) {
  if (lines.ends_with('\n')) lines.remove_suffix(1);
  const size_t start = lines.rfind('\n') + 1;
  const std::string_view line = lines.substr(start);
  lines = lines.substr(0, start);
  return line;
}

int64_t newest_time(std::string_view lines) {
  while (!lines.empty()) {
    if (const int64_t time = time_of_line(take_last_line(lines)); time != 0) return time;
  }
  return 0;
}

}  // namespace steppe::changes
