#include "init/machine/desktop_text.h"

#include "init/base/saved_text.h"
#include "init/hcl/lexer.h"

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

}  // namespace

std::string from_desktop_editor(std::string_view saved) {
  const hcl::Source source{"", as_plain_utf8(saved, ByteOrderMark::kKeep)};

  // A curly quote in place of a straight one is an invalid character, or leaves its string open.
  hcl::Diagnostics diagnostics;
  (void)hcl::lex(source, hcl::LexMode::kExpression, diagnostics);
  return diagnostics.has_errors() ? with_straight_quotes(source.text) : source.text;
}

}  // namespace steppe::machine
