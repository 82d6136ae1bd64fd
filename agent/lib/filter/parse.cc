#include <algorithm>
#include <format>
#include <optional>
#include <utility>

#include "agent/lib/filter/expression.h"
#include "init/base/text.h"

namespace steppe::filter {
namespace {

constexpr size_t kMaxText = size_t{8} << 10;
constexpr int kMaxDepth = 32;

bool is_space(char c) { return c == ' ' || c == '\t' || c == '\r' || c == '\n'; }
bool is_letter(char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); }
bool is_digit(char c) { return c >= '0' && c <= '9'; }
bool is_name(char c) { return is_letter(c) || is_digit(c) || c == '_' || c == '/'; }

// The escapes of a Go string literal that stand for one byte.
std::optional<char> simple_escape(char c) {
  static constexpr std::string_view kNames = "abfnrtv\\";
  static constexpr std::string_view kBytes = "\a\b\f\n\r\t\v\\";
  const size_t at = kNames.find(c);
  return at == std::string_view::npos ? std::nullopt : std::optional(kBytes[at]);
}

class Parser {
 public:
  explicit Parser(std::string_view text) : text_(text) {}

  Result<Expression> whole() {
    STEPPE_TRY(Expression found, joined(Expression::Kind::kOr));
    skip_spaces();
    if (at_ < text_.size()) return error("expected \"and\", \"or\" or the end");
    return found;
  }

 private:
  struct Nesting {
    explicit Nesting(int& depth) : depth_(depth) { ++depth_; }
    ~Nesting() { --depth_; }
    Nesting(const Nesting&) = delete;
    Nesting& operator=(const Nesting&) = delete;
    int& depth_;
  };

  Error error(std::string_view what) const {
    std::string found = "the end";
    if (at_ < text_.size()) found = std::format("\"{}\"", text_.substr(at_, 12));
    return {Code::kInvalid, std::format("column {}: {}, found {}", at_ + 1, what, found)};
  }

  char peek() const { return at_ < text_.size() ? text_[at_] : '\0'; }
  void skip_spaces() {
    while (at_ < text_.size() && is_space(text_[at_])) ++at_;
  }
  // Takes `what` if it stands here.
  bool take(std::string_view what) {
    if (!text_.substr(at_).starts_with(what)) return false;
    at_ += what.size();
    return true;
  }
  // The same for a word, which ends where no letter follows; spaces in front are skipped.
  bool take_word(std::string_view word) {
    const size_t before = at_;
    skip_spaces();
    if (take(word) && !is_name(peek())) return true;
    at_ = before;
    return false;
  }
  bool take_phrase(std::string_view words) {
    const size_t before = at_;
    for (const std::string_view word : split(words, ' ')) {
      if (take_word(word)) continue;
      at_ = before;
      return false;
    }
    return true;
  }

  // Operands joined by `or`, each of which is operands joined by `and`.
  Result<Expression> joined(Expression::Kind kind) {
    const bool outer = kind == Expression::Kind::kOr;
    Expression all{.kind = kind};
    do {
      STEPPE_TRY(Expression one, outer ? joined(Expression::Kind::kAnd) : negated());
      all.parts.push_back(std::move(one));
    } while (take_word(outer ? "or" : "and"));
    if (all.parts.size() > 1) return all;
    return std::move(all.parts.front());
  }

  Result<Expression> negated() {
    const Nesting nesting(depth_);
    if (depth_ > kMaxDepth) return error(std::format("more than {} levels", kMaxDepth));
    if (take_word("not")) {
      STEPPE_TRY(Expression inner, negated());
      if (inner.kind == Expression::Kind::kNot) return std::move(inner.parts.front());
      Expression expression{.kind = Expression::Kind::kNot};
      expression.parts.push_back(std::move(inner));
      return expression;
    }
    skip_spaces();
    if (take("(")) {
      STEPPE_TRY(Expression inner, joined(Expression::Kind::kOr));
      skip_spaces();
      if (!take(")")) return error("expected \")\"");
      return inner;
    }
    const size_t before = at_;
    for (const auto& [word, kind] : {std::pair{"any", Expression::Kind::kAny}, {"all", Expression::Kind::kAll}}) {
      // A field may be called like this: then an operator follows, not a name and `as`.
      if (take_word(word)) {
        STEPPE_TRY(std::optional<Expression> found, collection(kind));
        if (found) return *std::move(found);
      }
      at_ = before;
    }
    return comparison();
  }

  // LIST as NAME { ... }, behind `any` or `all`; nothing when it is not that.
  Result<std::optional<Expression>> collection(Expression::Kind kind) {
    Expression expression{.kind = kind};
    skip_spaces();
    Result<std::vector<std::string>> path = peek() == '"' ? pointer() : selector();
    if (!path.ok() || !take_word("as")) return std::optional<Expression>();
    expression.path = std::move(*path);
    STEPPE_TRY_VOID(names(expression));
    skip_spaces();
    if (!take("{")) return error("expected \"{\"");
    STEPPE_TRY(Expression inner, joined(Expression::Kind::kOr));
    skip_spaces();
    if (!take("}")) return error("expected \"}\"");
    expression.parts.push_back(std::move(inner));
    return std::optional(std::move(expression));
  }

  Result<> names(Expression& expression) {
    STEPPE_TRY(std::string first, name_or_blank());
    skip_spaces();
    if (!take(",")) {
      if (first.empty()) return error("expected a name for the elements");
      expression.name = std::move(first);
      return {};
    }
    STEPPE_TRY(std::string second, name_or_blank());
    if (first.empty() && second.empty()) return error("expected one name at least");
    if (first == second) return error(std::format("key and element are both called \"{}\"", first));
    expression.key_name = std::move(first);
    expression.item_name = std::move(second);
    return {};
  }

  // "" for `_`.
  Result<std::string> name_or_blank() {
    skip_spaces();
    if (take("_")) return std::string();
    return name();
  }

  Result<std::string> name() {
    if (!is_letter(peek())) return error("expected a name");
    const size_t from = at_;
    while (at_ < text_.size() && is_name(text_[at_])) ++at_;
    return std::string(text_.substr(from, at_ - from));
  }

  Result<std::vector<std::string>> selector() {
    std::vector<std::string> path;
    STEPPE_TRY(std::string first, name());
    path.push_back(std::move(first));
    while (true) {
      if (take(".")) {
        if (is_digit(peek())) {
          const size_t from = at_;
          while (is_digit(peek())) ++at_;
          path.emplace_back(text_.substr(from, at_ - from));
        } else {
          STEPPE_TRY(std::string next, name());
          path.push_back(std::move(next));
        }
      } else if (take("[")) {
        skip_spaces();
        STEPPE_TRY(std::string key, literal());
        skip_spaces();
        if (!take("]")) return error("expected \"]\"");
        path.push_back(std::move(key));
      } else {
        return path;
      }
    }
  }

  // "/Meta/a.b": a selector by JSON pointer, where ~1 is a slash and ~0 a tilde.
  Result<std::vector<std::string>> pointer() {
    const size_t from = at_;
    STEPPE_TRY(const std::string text, literal());
    std::vector<std::string> path;
    if (!text.starts_with('/')) {
      at_ = from;
      return error("expected the name of a field, which has no quotes, or a value and \"in\"");
    }
    for (const std::string_view part : split(std::string_view(text).substr(1), '/')) {
      std::string& key = path.emplace_back();
      for (size_t i = 0; i < part.size(); ++i) {
        const bool escaped = part[i] == '~' && i + 1 < part.size() && (part[i + 1] == '0' || part[i + 1] == '1');
        key.push_back(!escaped ? part[i] : part[i + 1] == '0' ? '~' : '/');
        i += escaped ? 1 : 0;
      }
    }
    return path;
  }

  // "text" with Go's escapes, or `text` as it stands.
  Result<std::string> literal() {
    const char quote = peek();
    if (quote != '"' && quote != '`') return error("expected a text in quotes");
    const size_t end = text_.find(quote, at_ + 1);
    if (end == std::string_view::npos) return error("the quote has no end");
    const std::string_view inner = text_.substr(at_ + 1, end - at_ - 1);
    if (quote == '`') {
      at_ = end + 1;
      return std::string(inner);
    }
    std::string out;
    for (size_t i = 0; i < inner.size(); ++i) {
      if (inner[i] != '\\') {
        out.push_back(inner[i]);
        continue;
      }
      const std::optional<char> byte = i + 1 < inner.size() ? simple_escape(inner[i + 1]) : std::nullopt;
      if (!byte) return error("a backslash in quotes stands for itself when written twice, or between ` `");
      out.push_back(*byte);
      ++i;
    }
    at_ = end + 1;
    return out;
  }

  // A name, a number or a text.
  Result<std::string> value() {
    skip_spaces();
    if (is_letter(peek())) {
      STEPPE_TRY(const std::vector<std::string> path, selector());
      return selector_text(path);
    }
    if (peek() == '"' || peek() == '`') return literal();
    const size_t from = at_;
    take("-");
    while (is_digit(peek()) || peek() == '.') ++at_;
    const char after = peek();
    const bool ends = at_ == text_.size() || is_space(after) || after == ')' || after == '}';
    const std::string_view number = text_.substr(from, at_ - from);
    if (ends && parse_double(number).ok()) return std::string(number);
    at_ = from;
    return error("expected a value");
  }

  Result<Expression> comparison() {
    skip_spaces();
    const size_t from = at_;
    Expression expression;
    // VALUE in FIELD, where the value may look like a field's name.
    Result<std::string> left = value();
    if (left.ok()) {
      if (take_phrase("not in")) expression.match = Match::kNotIn;
      else if (take_word("in")) expression.match = Match::kIn;
      else left = Error(Code::kInvalid, "");
    }
    if (left.ok()) {
      expression.value = std::move(*left);
      skip_spaces();
      STEPPE_TRY(expression.path, peek() == '"' ? pointer() : selector());
      return expression;
    }
    at_ = from;
    STEPPE_TRY(expression.path, peek() == '"' ? pointer() : selector());
    STEPPE_TRY(const bool with_value, take_operator(expression.match));
    if (with_value) {
      STEPPE_TRY(expression.value, value());
    }
    return expression;
  }

  // True when a value follows.
  Result<bool> take_operator(Match& match) {
    struct Operator {
      std::string_view words;
      Match match;
      bool with_value;
    };
    static constexpr Operator kOperators[] = {
        {"contains", Match::kIn, true},       {"not contains", Match::kNotIn, true},
        {"matches", Match::kMatches, true},   {"not matches", Match::kNotMatches, true},
        {"is empty", Match::kIsEmpty, false}, {"is not empty", Match::kIsNotEmpty, false},
        {"is nil", Match::kIsNil, false},     {"is not nil", Match::kIsNotNil, false},
    };
    const size_t before = at_;
    skip_spaces();
    if (take("==") || take("!=")) {
      match = text_[at_ - 2] == '=' ? Match::kEqual : Match::kNotEqual;
      return true;
    }
    at_ = before;
    for (const Operator& one : kOperators) {
      if (!take_phrase(one.words)) continue;
      match = one.match;
      return one.with_value;
    }
    skip_spaces();
    return error(
        "expected ==, !=, \"contains\", \"matches\", \"is empty\" or \"is nil\" (the words also with \"not\")");
  }

  const std::string_view text_;
  size_t at_ = 0;
  int depth_ = 0;
};

}  // namespace

std::string selector_text(const std::vector<std::string>& path) { return join(path, "."); }

Result<Expression> parse(std::string_view text) {
  if (text.size() > kMaxText) {
    return Error(Code::kInvalid,
                 std::format("{} bytes, more than the {} that a filter may have", text.size(), kMaxText));
  }
  return Parser(text).whole();
}

}  // namespace steppe::filter
