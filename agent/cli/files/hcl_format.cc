#include "agent/cli/files/hcl_format.h"

#include <algorithm>
#include <span>
#include <vector>

#include "init/hcl/lexer.h"

namespace steppe::cli {
namespace hcl_layout {  // where kText is a token, and no flag
namespace {

using enum hcl::TokenKind;
using hcl::TokenKind;

struct Piece {
  TokenKind kind = kEnd;
  bool comment = false;
  std::string_view text;
  size_t spaces = 0;  // before it
};

// A line's pieces in three cells, which line up with those of its neighbours.
struct Line {
  std::span<Piece> lead, assign, comment;
};

int brackets(const Piece& piece) {
  switch (piece.kind) {
    case kOpenBrace:
    case kOpenBracket:
    case kOpenParen:
    case kOpenInterpolation:
    case kOpenDirective: return 1;
    case kCloseBrace:
    case kCloseBracket:
    case kCloseParen:
    case kCloseTemplate: return -1;
    default: return 0;
  }
}

int net_brackets(std::span<const Piece> pieces, bool to_heredoc = false) {
  int net = 0;
  for (const Piece& piece : pieces) {
    net += brackets(piece);
    if (to_heredoc && piece.kind == kOpenHeredoc) break;
  }
  return net;
}

bool in_template(TokenKind kind) { return kind == kText || kind == kOpenQuote || kind == kOpenHeredoc; }
bool ends_template(TokenKind kind) { return kind == kText || kind == kCloseQuote || kind == kCloseHeredoc; }

// The tokens, and what stands between them of comments.
std::vector<Piece> pieces_of(const hcl::Source& source, const std::vector<hcl::Token>& tokens) {
  std::vector<Piece> pieces;
  uint32_t at = 0;
  for (const hcl::Token& token : tokens) {
    std::string_view gap = source.slice({at, token.range.start});
    if (token.kind == kCloseHeredoc) {
      pieces.push_back({kCloseHeredoc, false, source.slice({at, token.range.end})});  // its indentation means something
      at = token.range.end;
      continue;
    }
    while (true) {
      gap.remove_prefix(std::min(gap.find_first_not_of(" \t\r"), gap.size()));
      if (gap.empty()) break;
      const size_t end = gap.starts_with("/*") ? gap.find("*/") + 2 : gap.size();
      std::string_view comment = gap.substr(0, end);
      if (comment.ends_with('\r')) comment.remove_suffix(1);
      pieces.push_back({kEnd, true, comment});
      gap.remove_prefix(end);
    }
    if (token.kind != kEnd) pieces.push_back({token.kind, false, source.slice(token.range)});
    at = token.range.end;
  }
  return pieces;
}

Line cells_of(std::span<Piece> line) {
  Line out{line, {}, {}};
  const bool ended = !line.empty() && line.back().kind == kNewline;
  const size_t last = line.size() - (ended ? 1 : 0);
  if (last > 1 && line[last - 1].comment && !line[last - 1].text.starts_with("/*")) {
    out.comment = line.subspan(last - 1);
    out.lead = line.first(last - 1);
  }
  for (size_t i = 1; i < out.lead.size(); ++i) {
    if (out.lead[i].kind != kAssign) continue;
    // What goes on in the next line begins where it begins.
    if (net_brackets(out.lead.subspan(i)) == 0) {
      out.assign = out.lead.subspan(i);
      out.lead = out.lead.first(i);
    }
    break;
  }
  return out;
}

std::vector<Line> lines_of(std::vector<Piece>& pieces) {
  std::vector<Line> lines;
  size_t start = 0;
  for (size_t i = 0; i < pieces.size(); ++i) {
    if (pieces[i].kind != kNewline) continue;
    lines.push_back(cells_of(std::span(pieces).subspan(start, i + 1 - start)));
    start = i + 1;
  }
  if (start < pieces.size()) lines.push_back(cells_of(std::span(pieces).subspan(start)));
  return lines;
}

// One level for each line that opens more than it closes.
void indent(std::vector<Line>& lines) {
  std::vector<int> levels;
  for (Line& line : lines) {
    if (line.lead.empty() || line.lead[0].kind == kNewline) continue;
    const int net = net_brackets(line.lead, true) + net_brackets(line.assign);
    for (int closed = -net; closed > 0 && !levels.empty();) {
      const int here = std::min(closed, levels.back());
      closed -= here;
      levels.back() -= here;
      if (levels.back() == 0) levels.pop_back();
    }
    line.lead[0].spaces = 2 * levels.size();
    if (net > 0) levels.push_back(net);
  }
}

// Whether "-" after such a token is a sign and no operator.
bool is_sign_after(TokenKind before) {
  constexpr TokenKind kBefore[] = {kEnd,   kOpenParen,    kOpenBrace, kOpenBracket, kAssign, kColon,
                                   kComma, kQuestion,     kPlus,      kStar,        kSlash,  kPercent,
                                   kMinus, kEqual,        kNotEqual,  kGreater,     kLess,   kAnd,
                                   kOr,    kGreaterEqual, kNot,       kLessEqual};
  return std::ranges::contains(kBefore, before);
}

bool spaced(const Piece* before, const Piece& left, const Piece& right) {
  const TokenKind a = left.kind, b = right.kind;
  if (left.comment || right.comment) return b != kNewline;
  if (b == kNewline || (a == kIdentifier && b == kOpenParen) || a == kDot || b == kDot || b == kComma || b == kEllipsis)
    return false;
  if (a == kComma) return true;
  if (in_template(a) || ends_template(b)) return false;
  if (left.text == "in" && before != nullptr && before->kind == kIdentifier) return true;
  if (b == kOpenBracket && (a == kIdentifier || a == kNumber || brackets(left) < 0)) return false;
  if (a == kNot) return false;
  if (a == kMinus) return !is_sign_after(before == nullptr ? kEnd : before->kind);
  if (a == kOpenBrace || b == kCloseBrace) return !(a == kOpenBrace && b == kCloseBrace);
  if ((a == kOpenInterpolation || a == kOpenDirective) && b == kOpenBrace) return true;
  if (a == kCloseBrace && b == kCloseTemplate) return true;
  if (a == kCloseTemplate && (b == kOpenInterpolation || b == kOpenDirective)) return false;
  return brackets(left) <= 0 && brackets(right) >= 0;
}

void space(std::span<Piece> cell) {
  for (size_t i = 0; i + 1 < cell.size(); ++i)
    cell[i + 1].spaces = spaced(i == 0 ? nullptr : &cell[i - 1], cell[i], cell[i + 1]) ? 1 : 0;
}

size_t columns(std::span<const Piece> cell) {
  size_t count = 0;
  for (const Piece& piece : cell) {
    if (piece.kind == kNewline) continue;
    count += piece.spaces + static_cast<size_t>(std::ranges::count_if(
                                piece.text, [](char c) { return (static_cast<unsigned char>(c) & 0xC0) != 0x80; }));
  }
  return count;
}

// Puts the first pieces of `cell` below each other in each run of lines that have one.
void line_up(std::vector<Line>& lines, std::span<Piece> Line::* cell) {
  const auto width = [&](const Line& line) {
    return columns(line.lead) + (cell == &Line::comment ? columns(line.assign) : 0);
  };
  for (size_t start = 0; start < lines.size(); ++start) {
    size_t end = start, widest = 0;
    for (; end < lines.size() && !(lines[end].*cell).empty(); ++end) widest = std::max(widest, width(lines[end]));
    for (size_t i = start; i < end; ++i) (lines[i].*cell)[0].spaces = widest - width(lines[i]) + 1;
    start = end;
  }
}

std::string lay_out(const hcl::Source& source) {
  hcl::Diagnostics diagnostics;
  std::vector<Piece> pieces = pieces_of(source, hcl::lex(source, hcl::LexMode::kExpression, diagnostics));
  std::vector<Line> lines = lines_of(pieces);
  indent(lines);
  for (Line& line : lines) {
    space(line.lead);
    space(line.assign);
  }
  line_up(lines, &Line::assign);
  line_up(lines, &Line::comment);
  std::string out;
  out.reserve(source.text.size());
  for (const Piece& piece : pieces) out.append(piece.spaces, ' ').append(piece.text);
  return out;
}

}  // namespace
}  // namespace hcl_layout

std::string format_hcl(const hcl::Source& source) { return hcl_layout::lay_out(source); }

}  // namespace steppe::cli
