#include "agent/cli/declared/keyed_lines.h"

#include <format>

#include "init/base/text.h"

namespace steppe::cli::declared {

std::string keyed_line(const Key& key, const std::vector<std::string>& values) {
  std::string line = std::format("{}\t{}\t{}", file_name_of(key.kind), file_name_of(key.space), file_name_of(key.name));
  for (const std::string& value : values) line += "\t" + file_name_of(value);
  return line + "\n";
}

Result<KeyedLines> parse_keyed_lines(std::string_view text, size_t values) {
  constexpr size_t kKeyCells = 3;
  KeyedLines out;
  for (std::string_view line : split(text, '\n')) {
    if (line.ends_with('\r')) line.remove_suffix(1);
    if (line.empty()) continue;

    std::vector<std::string> cells;
    for (const std::string_view cell : split(line, '\t')) cells.push_back(name_of_file(cell));
    if (cells.size() != kKeyCells + values || out.contains({cells[0], cells[1], cells[2]}))
      return {Code::kCorrupt, std::format("its entry {} is damaged", out.size() + 1)};
    out[{cells[0], cells[1], cells[2]}].assign(cells.begin() + kKeyCells, cells.end());
  }
  return out;
}

}  // namespace steppe::cli::declared
