#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "init/base/bytes.h"
#include "init/base/clock.h"

// Format 1. A segment is a file "changes-1.SHELF.BEGIN.ORIGIN" with a schema::Change on each line, as JSON whose first key
// is "Time". BEGIN is in Unix nanoseconds, and ORIGIN is a random number of the agent's start that wrote it. Only that
// start appends to it, so all copies of a name are prefixes of one another.
namespace steppe::changes {

// Each shelf has its own room, so a flood on one displaces nothing on another.
enum class Shelf : uint8_t { kPeople, kPrograms, kSecrets, kNodes, kRefusals, kConditions };

struct ShelfRule {
  Shelf shelf;
  std::string_view name;
  Bytes room;  // for the segments of all servers
};

inline constexpr std::array<ShelfRule, 6> kShelves{{
    {Shelf::kPeople, "people", Bytes::mib(48)},
    {Shelf::kPrograms, "programs", Bytes::mib(32)},
    {Shelf::kSecrets, "secrets", Bytes::mib(16)},
    {Shelf::kNodes, "nodes", Bytes::mib(8)},
    {Shelf::kRefusals, "refusals", Bytes::mib(8)},
    {Shelf::kConditions, "conditions", Bytes::mib(16)},
}};

inline constexpr Duration kRecordsKept = std::chrono::days(90);
inline constexpr size_t kSegmentBytes = 1 << 20;
// No write is larger, so a power cut damages nothing before the last piece of a file.
inline constexpr size_t kPieceBytes = 128 << 10;

struct SegmentName {
  Shelf shelf;
  int64_t begin = 0;
  uint64_t origin = 0;

  static std::optional<SegmentName> parse(std::string_view name);
  std::string text() const;
};

// The start of `lines` up to the last line break within kPieceBytes. Without one it is the first kPieceBytes.
std::string_view first_piece(std::string_view lines);
// The start of `tail` that a power cut has left whole: lines before the first hole, each with its line break.
std::string_view whole_lines(std::string_view tail);
// 0 if the line is damaged.
int64_t time_of_line(std::string_view line);
// Of the last line that has one.
int64_t newest_time(std::string_view lines);
// Removes the last line from `lines`, and returns it without its line break.
std::string_view take_last_line(std::string_view& lines);

}  // namespace steppe::changes
