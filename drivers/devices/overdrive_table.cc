#include "drivers/devices/overdrive_table.h"

#include <algorithm>
#include <charconv>
#include <format>

#include "drivers/devices/sysfs.h"
#include "init/base/text.h"

namespace steppe::devices {
namespace {

// "1366MHz" -> 1366
int64_t leading_number(std::string_view word) {
  int32_t number = 0;
  std::from_chars(word.data(), word.data() + word.size(), number);
  return number;
}

}  // namespace

std::string OverdriveClock::command(char letter, int64_t new_mhz) const {
  return std::format("{} {} {}", letter, level, new_mhz) + (millivolts > 0 ? std::format(" {}", millivolts) : "");
}

std::optional<OverdriveClock> read_overdrive_clock(std::string_view table, std::string_view clock) {
  const std::string levels = std::format("OD_{}:", clock), range = std::format("{}:", clock);
  OverdriveClock out;
  std::string_view section;
  for (const std::string_view line : split(table, '\n')) {
    const std::vector<std::string_view> words = words_of(line);
    if (words.size() == 1 && words[0].starts_with("OD_")) section = words[0];
    if (section == levels && words.size() >= 2) {
      if (out.mhz > 0) out.lower.push_back({out.level, out.mhz, out.millivolts});
      out.level = leading_number(words[0]);
      out.mhz = leading_number(words[1]);
      out.millivolts = words.size() > 2 ? leading_number(words[2]) : 0;
    } else if (section == "OD_RANGE:" && words.size() == 3 && words[0] == range) {
      out.low = leading_number(words[1]);
      out.high = leading_number(words[2]);
    }
  }
  return out.mhz > 0 && out.high > 0 && out.low <= out.high ? std::optional(out) : std::nullopt;
}

std::vector<std::string> OverdriveClock::limit_commands(char letter, int64_t new_mhz) const {
  std::vector<std::string> out;
  for (const Level& one : lower) {
    const OverdriveClock of_level{.level = one.number, .millivolts = one.millivolts};
    if (one.number > 0 || one.mhz > new_mhz) out.push_back(of_level.command(letter, std::min(one.mhz, new_mhz)));
  }
  out.push_back(command(letter, new_mhz));
  return out;
}

std::string OverdriveOffset::command(int64_t offset_mhz) const {
  return std::format("s {}{}", indexed ? "1 " : "", offset_mhz);
}

std::optional<OverdriveOffset> read_overdrive_offset(std::string_view table, std::string_view levels) {
  OverdriveOffset out{.indexed = table.contains("OD_SCLK_OFFSET:\n0:")};
  for (const std::string_view line : split(table, '\n')) {
    const std::vector<std::string_view> words = words_of(line);
    if (words.size() != 3 || words[0] != "SCLK_OFFSET:") continue;
    out.low = leading_number(words[1]);
    out.high = leading_number(words[2]);
  }

  // The last level is the rated clock. The one before it is the clock of the moment, which may be higher.
  for (const std::string_view line : split(levels, '\n')) {
    if (const auto words = words_of(line); words.size() >= 2) out.rated_mhz = leading_number(words[1]);
  }
  return out.low < out.high ? std::optional(out) : std::nullopt;
}

}  // namespace steppe::devices
