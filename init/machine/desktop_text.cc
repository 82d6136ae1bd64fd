#include "init/machine/desktop_text.h"

#include "init/base/saved_text.h"
#include "init/base/text.h"
#include "init/hcl/parser.h"

namespace steppe::machine {
namespace {

std::string with_straight_quotes(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    const bool curly = text.starts_with("“") || text.starts_with("”") || text.starts_with("„");
    out += curly ? '"' : text.front();
    text.remove_prefix(curly ? 3 : 1);
  }
  return out;
}

bool parses_as_hcl(const std::string& text) {
  const hcl::Source source{"", text};
  hcl::Diagnostics diagnostics;
  (void)hcl::parse_body(source, diagnostics);
  return !diagnostics.has_errors();
}

}  // namespace

std::string from_desktop_editor(std::string text) {
  if (is_utf16(text)) text = as_plain_utf8(text);
  if (!is_utf8(text)) return text;

  std::string plain = as_plain_utf8(text);
  std::string straight = with_straight_quotes(plain);
  if (straight == text || parses_as_hcl(text)) return text;
  if (parses_as_hcl(plain)) return plain;
  return straight;
}

}  // namespace steppe::machine
