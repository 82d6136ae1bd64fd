#include "agent/logs/source.h"

#include <format>

#include "agent/logs/marks.h"
#include "init/base/text.h"

namespace steppe::logs {
namespace {

// The length of the "ESC [ 1;31 m" that `text` begins with; 0 without one.
size_t colour_length(std::string_view text) {
  if (!text.starts_with("\x1b[")) return 0;
  const size_t end = text.find_first_not_of("0123456789;", 2);
  return end != std::string_view::npos && text[end] == 'm' ? end + 1 : 0;
}

}  // namespace

std::string Source::key(size_t stream) const { return std::format("{}/{}/{}", alloc_id, task, kStreamNames[stream]); }

Result<kernel::Beneath> open_source(const std::string& alloc_dir, const Source& source) {
  std::string first = alloc_dir + "/" + source.alloc_id;
  std::string second = std::format("{}/{}/{}", alloc_dir, kKeptDirectory, source.alloc_id);
  if (source.ended) first.swap(second);  // while both exist, the allocation's own is being removed

  Result<kernel::Beneath> opened = kernel::Beneath::at(first);
  if (opened.ok() || opened.error().code() != Code::kNotFound) return opened;
  return kernel::Beneath::at(second);
}

std::string plain_text(std::string_view line) {
  if (line.ends_with('\r')) line.remove_suffix(1);
  const std::string text = to_utf8(line);

  std::string out;
  out.reserve(text.size());
  for (size_t i = 0; i < text.size(); ++i) {
    const auto byte = static_cast<unsigned char>(text[i]);
    const bool c1_control = byte == 0xc2 && static_cast<unsigned char>(text[i + 1]) < 0xa0;

    if (c1_control) out += std::format("\\x{:02x}", static_cast<unsigned char>(text[++i]));
    else if ((byte >= 0x20 && byte != 0x7f) || byte == '\t') out += text[i];
    else if (const size_t colour = colour_length(std::string_view(text).substr(i))) i += colour - 1;
    else out += std::format("\\x{:02x}", byte);
  }
  return out;
}

std::string failure_excerpt(std::string_view text) {
  if (text.ends_with('\n')) text.remove_suffix(1);
  const std::vector<std::string_view> lines = split(text, '\n');

  std::string out = plain_text(lines.back());
  size_t cut = std::min(out.size(), kFailureBytes);
  while (cut < out.size() && (static_cast<unsigned char>(out[cut]) & 0xc0) == 0x80) --cut;  // not within a character
  out.resize(cut);

  for (size_t taken = 1; taken < std::min(lines.size(), kFailureLines); ++taken) {
    const std::string line = plain_text(lines[lines.size() - 1 - taken]) + "\n";
    if (out.size() + line.size() > kFailureBytes) break;
    out.insert(0, line);
  }
  return out;
}

}  // namespace steppe::logs
