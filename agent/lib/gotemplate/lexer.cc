#include "agent/lib/gotemplate/lexer.h"

#include <algorithm>
#include <charconv>
#include <format>

#include "agent/lib/gotemplate/runes.h"
#include "init/base/text.h"

namespace steppe::gotemplate {
namespace {

constexpr std::string_view kSpace = " \t\r\n";

bool is_space(char c) { return kSpace.contains(c); }
bool is_digit(char c) { return c >= '0' && c <= '9'; }
// What lies beyond ASCII is taken for letters: a name of it that does not exist is refused as one.
bool is_name(char c) {
  return is_digit(c) || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' ||
         static_cast<unsigned char>(c) >= 0x80;
}

int digit_value(char c) {
  if (is_digit(c)) return c - '0';
  const char small = static_cast<char>(c | 0x20);
  return small >= 'a' && small <= 'f' ? small - 'a' + 10 : 99;
}

// One character of a quoted text, its escape resolved (the Go specification, "Rune literals"). Appends it as it is meant: a
// byte for \x and octal, else UTF-8.
Result<> take_character(std::string_view text, size_t& at, char quote, std::string& out) {
  if (text[at] != '\\') {
    out += text[at++];
    return {};
  }
  if (++at >= text.size()) return {Code::kInvalid, "a text has no end"};
  const char kind = text[at++];
  constexpr std::string_view kPlain = "abfnrtv\\", kMeaning = "\a\b\f\n\r\t\v\\";
  if (const size_t known = kPlain.find(kind); known != kPlain.npos) {
    out += kMeaning[known];
    return {};
  }
  if (kind == quote) {
    out += quote;
    return {};
  }
  const bool octal = kind >= '0' && kind <= '7';
  const size_t digits = octal ? 3 : kind == 'x' ? 2 : kind == 'u' ? 4 : kind == 'U' ? 8 : 0;
  if (octal) --at;
  uint32_t value = 0;
  for (size_t i = 0; i < digits; ++i, ++at) {
    if (at >= text.size() || digit_value(text[at]) >= (octal ? 8 : 16))
      return {Code::kInvalid, "a text holds a bad escape"};
    value = value * (octal ? 8 : 16) + static_cast<uint32_t>(digit_value(text[at]));
  }
  const bool is_byte = octal || kind == 'x';
  if (digits == 0 || (is_byte && value > 0xff) || (!is_byte && !is_rune(value)))
    return {Code::kInvalid, "a text holds a bad escape"};
  if (is_byte) out += static_cast<char>(value);
  else append_rune(out, value);
  return {};
}

class ActionLexer {
 public:
  ActionLexer(std::string_view text, size_t line) : text_(text), line_(line) {}

  Result<std::vector<Token>> run() {
    std::vector<Token> out;
    for (;;) {
      const bool spaced = skip_space();
      STEPPE_TRY(Token token, next());
      token.after_space = spaced;
      token.line = line_;
      const bool last = token.kind == Token::Kind::kEnd;
      out.push_back(std::move(token));
      if (last) return out;
    }
  }

 private:
  using Kind = Token::Kind;

  bool skip_space() {
    const size_t before = at_;
    for (; at_ < text_.size() && is_space(text_[at_]); ++at_) line_ += text_[at_] == '\n' ? 1 : 0;
    return at_ != before;
  }
  char peek(size_t ahead = 0) const { return at_ + ahead < text_.size() ? text_[at_ + ahead] : '\0'; }

  Result<Token> next() {
    if (at_ >= text_.size()) return Token();
    const char c = text_[at_];
    if (c == '"' || c == '`' || c == '\'') return quoted(c);
    if (is_digit(c) || c == '+' || c == '-' || (c == '.' && is_digit(peek(1)))) return number();
    if (c == '.' || c == '$') return name_after_mark(c);
    if (is_name(c)) return word();
    static constexpr std::pair<char, Kind> kMarks[] = {
        {'|', Kind::kPipe}, {',', Kind::kComma}, {'(', Kind::kOpen}, {')', Kind::kClose}, {'=', Kind::kAssign}};
    for (const auto& [mark, kind] : kMarks) {
      if (c != mark) continue;
      ++at_;
      return Token{kind, std::string(1, c)};
    }
    if (c == ':' && peek(1) == '=') {
      at_ += 2;
      return Token{Kind::kDeclare, ":="};
    }
    return Error(Code::kInvalid, std::format("unexpected {}", quote_text(std::string_view(&c, 1), Quote::kPlain)));
  }

  std::string_view take_name() {
    const size_t begin = at_;
    while (at_ < text_.size() && is_name(text_[at_])) ++at_;
    return text_.substr(begin, at_ - begin);
  }

  // What follows a name without a space between: `.a"b"` and `$x$y` are slips.
  Result<> check_end_of_name(std::string_view name) const {
    const char c = peek();
    if (at_ >= text_.size() || is_space(c) || std::string_view(".,|:)(=").contains(c)) return {};
    return {Code::kInvalid,
            std::format("unexpected {} after {}", quote_text(std::string_view(&c, 1), Quote::kPlain), name)};
  }

  Result<Token> name_after_mark(char mark) {
    ++at_;
    const std::string_view name = take_name();
    if (mark == '.' && name.empty()) return Token{Kind::kDot, "."};
    Token out{mark == '.' ? Kind::kField : Kind::kVariable, mark == '.' ? std::string(name) : "$" + std::string(name)};
    STEPPE_TRY_VOID(check_end_of_name(mark == '.' ? "." + out.text : out.text));
    return out;
  }

  Result<Token> word() {
    Token out{Kind::kWord, std::string(take_name())};
    STEPPE_TRY_VOID(check_end_of_name(out.text));
    if (out.text == "true" || out.text == "false") out = {Kind::kConstant, out.text, Value(out.text == "true")};
    if (out.text == "nil") out.kind = Kind::kNil;
    return out;
  }

  Result<Token> quoted(char mark) {
    const size_t begin = at_++;
    std::string value;
    for (;;) {
      if (at_ >= text_.size() || (mark != '`' && text_[at_] == '\n')) return Error(Code::kInvalid, "a text has no end");
      if (text_[at_] == mark) break;
      line_ += text_[at_] == '\n' ? 1 : 0;
      if (mark != '`') {
        STEPPE_TRY_VOID(take_character(text_, at_, mark, value));
      } else if (text_[at_++] != '\r') {
        value += text_[at_ - 1];
      }
    }
    ++at_;
    Token out{Kind::kConstant, std::string(text_.substr(begin, at_ - begin))};
    if (mark != '\'') {
      out.constant = Value(std::move(value));
      return out;
    }
    std::string_view rest = value;
    const uint32_t rune = rest.empty() ? 0 : take_rune(rest);
    if (value.empty() || !rest.empty()) return Error(Code::kInvalid, std::format("{} is not one character", out.text));
    out.constant = Value(int64_t{rune});
    return out;
  }

  // Underscores may stand between digits (the Go specification, "Integer literals").
  Result<Token> number() {
    const size_t begin = at_;
    if (text_[at_] == '+' || text_[at_] == '-') ++at_;
    const bool hex = peek() == '0' && (peek(1) | 0x20) == 'x';
    while (at_ < text_.size()) {
      const char c = text_[at_], small = static_cast<char>(c | 0x20);
      const bool after_exponent = (c == '+' || c == '-') && at_ > begin && (text_[at_ - 1] | 0x20) == (hex ? 'p' : 'e');
      if (!is_name(c) && c != '.' && !after_exponent) break;
      if (small == 'i' && !hex) return Error(Code::kUnsupported, "complex numbers are not supported");
      ++at_;
    }
    const std::string written(text_.substr(begin, at_ - begin));
    Token out{Kind::kConstant, written};
    STEPPE_TRY(out.constant, number_value(written));
    return out;
  }

  static Result<Value> number_value(const std::string& written) {
    std::string digits = written;
    std::erase(digits, '_');
    const bool negative = digits.starts_with('-');
    if (negative || digits.starts_with('+')) digits.erase(0, 1);
    const bool hex = digits.starts_with("0x") || digits.starts_with("0X");
    const bool fraction = hex ? digits.find_first_of("pP") != digits.npos : digits.find_first_of(".eE") != digits.npos;
    const Error bad(Code::kInvalid, std::format("{} is not a number", written));
    if (fraction) {
      const char* begin = digits.data() + (hex ? 2 : 0);
      double value = 0;
      const auto [end, error] = std::from_chars(begin, digits.data() + digits.size(), value,
                                                hex ? std::chars_format::hex : std::chars_format::general);
      if (error != std::errc() || end != digits.data() + digits.size()) return bad;
      return Value(negative ? -value : value);
    }
    int base = 10;
    size_t skip = 0;
    if (digits.size() > 1 && digits[0] == '0') {
      const char kind = static_cast<char>(digits[1] | 0x20);
      base = kind == 'x' ? 16 : kind == 'b' ? 2 : 8;
      skip = kind == 'x' || kind == 'b' || kind == 'o' ? 2 : 1;
    }
    uint64_t value = 0;
    const auto [end, error] = std::from_chars(digits.data() + skip, digits.data() + digits.size(), value, base);
    if (error == std::errc::invalid_argument || end != digits.data() + digits.size()) return bad;
    const uint64_t most = static_cast<uint64_t>(INT64_MAX) + (negative ? 1 : 0);
    if (error != std::errc() || value > most) return Error(Code::kInvalid, std::format("{} overflows int", written));
    return Value(static_cast<int64_t>(negative ? 0 - value : value));
  }

  std::string_view text_;
  size_t at_ = 0, line_;
};

class Splitter {
 public:
  Splitter(std::string_view text, std::string_view left, std::string_view right)
      : text_(text), left_(left), right_(right) {}

  Result<std::vector<Piece>> run() {
    bool trim_next = false;
    while (at_ < text_.size()) {
      const size_t open = text_.find(left_, at_);
      std::string_view literal = text_.substr(at_, open == text_.npos ? text_.npos : open - at_);
      const size_t literal_line = line_;
      line_ += static_cast<size_t>(std::ranges::count(literal, '\n'));
      const size_t inside = open == text_.npos ? text_.size() : open + left_.size();
      const bool trim_before = inside + 1 < text_.size() && text_[inside] == '-' && is_space(text_[inside + 1]);
      if (trim_next) literal.remove_prefix(std::min(literal.find_first_not_of(kSpace), literal.size()));
      if (trim_before) literal = literal.substr(0, literal.find_last_not_of(kSpace) + 1);
      if (!literal.empty()) out_.push_back({.is_text = true, .text = std::string(literal), .line = literal_line});
      if (open == text_.npos) break;
      at_ = inside + (trim_before ? 1 : 0);
      STEPPE_TRY(trim_next, action());
    }
    return std::move(out_);
  }

 private:
  // From behind the left delimiter to behind the right one. Returns whether the text after it is trimmed.
  Result<bool> action() {
    const size_t begin = text_.find_first_not_of(kSpace, at_);
    const size_t line = line_;
    const bool comment =
        begin != text_.npos && text_.substr(begin).starts_with("/*") && (begin == at_ || text_[at_ - 1] == '-');
    const size_t end = comment ? end_of_comment(begin) : end_of_action();
    if (end == text_.npos)
      return at_line(Error(Code::kInvalid, comment ? "a comment has no end, or something follows it"
                                                   : std::format("{} without {}", left_, right_)));
    std::string_view inside = text_.substr(at_, end - at_);
    const bool trims = inside.size() > 1 && inside.ends_with('-') && is_space(inside[inside.size() - 2]);
    if (trims) inside.remove_suffix(1);
    if (!comment) {
      auto tokens = ActionLexer(inside, line).run();
      if (!tokens.ok()) return at_line(std::move(tokens).error());
      out_.push_back({.tokens = std::move(*tokens), .line = line});
    }
    line_ += static_cast<size_t>(std::ranges::count(inside, '\n'));
    at_ = end + right_.size();
    return trims;
  }

  size_t end_of_comment(size_t begin) const {
    const size_t close = text_.find("*/", begin + 2);
    if (close == text_.npos) return text_.npos;
    size_t after = close + 2;
    if (text_.substr(after).starts_with(right_)) return after;
    if (after >= text_.size() || !is_space(text_[after])) return text_.npos;
    after = std::min(text_.find_first_not_of(kSpace, after), text_.size());
    return after < text_.size() && text_[after] == '-' && text_.substr(after + 1).starts_with(right_) ? after + 1
                                                                                                      : text_.npos;
  }

  // The right delimiter, but not one in a quoted text.
  size_t end_of_action() const {
    for (size_t i = at_; i < text_.size(); ++i) {
      if (text_.substr(i).starts_with(right_)) return i;
      const char c = text_[i];
      if (c != '"' && c != '`' && c != '\'') continue;
      for (++i; i < text_.size() && text_[i] != c; ++i) {
        if (c != '`' && text_[i] == '\\') ++i;
      }
    }
    return text_.npos;
  }

  Error at_line(Error error) const { return std::move(error).wrap(std::format("line {}", line_)); }

  std::string_view text_, left_, right_;
  std::vector<Piece> out_;
  size_t at_ = 0, line_ = 1;
};

}  // namespace

Result<std::vector<Piece>> split_template(std::string_view text, std::string_view left, std::string_view right) {
  return Splitter(text, left.empty() ? "{{" : left, right.empty() ? "}}" : right).run();
}

}  // namespace steppe::gotemplate
