#include "agent/lib/gotemplate/format.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <format>
#include <optional>

#include "agent/lib/gotemplate/runes.h"
#include "init/base/text.h"

namespace steppe::gotemplate {
namespace {

constexpr int kMaxWidth = 1'000'000;  // fmt's own bound
constexpr int kMaxShownDepth = 200;

struct Spec {
  char32_t verb = 'v';
  bool minus = false, plus = false, sharp = false, space = false, zero = false;
  bool named = false, syntax = false;  // %+v and %#v
  std::optional<int> width, precision;
};

// "e+6" to Go's "e+06".
std::string with_long_exponent(std::string text) {
  const size_t mark = text.find_last_of("eEpP");
  if (mark != text.npos && text.size() - mark == 3) text.insert(mark + 2, "0");
  return text;
}

std::string to_text(double value, std::chars_format form, int precision) {
  std::string out(precision < 0 ? 512 : 512 + static_cast<size_t>(precision), '\0');
  const auto end = precision < 0 ? std::to_chars(out.data(), out.data() + out.size(), value, form)
                                 : std::to_chars(out.data(), out.data() + out.size(), value, form, precision);
  out.resize(static_cast<size_t>(end.ptr - out.data()));
  return out;
}

// %g: as %e when the exponent is small or reaches the precision, which counts as 6 where none is given.
std::string general_float(double value, int precision) {
  const std::string scientific =
      to_text(value, std::chars_format::scientific, precision < 0 ? -1 : std::max(precision, 1) - 1);
  const size_t mark = scientific.find('e');
  const int exponent = std::atoi(scientific.c_str() + mark + 1);
  std::string digits = scientific.substr(0, mark);
  if (precision >= 0 && digits.find('.') != digits.npos) {
    digits.erase(digits.find_last_not_of('0') + 1);
    if (digits.ends_with('.')) digits.pop_back();
  }
  const int shown = static_cast<int>(std::ranges::count_if(digits, [](char c) { return c >= '0' && c <= '9'; }));
  const int limit = precision < 0                                             ? 6
                    : std::max(precision, 1) > shown && shown >= exponent + 1 ? shown
                                                                              : std::max(precision, 1);
  if (exponent < -4 || exponent >= limit) return with_long_exponent(digits + scientific.substr(mark));
  return to_text(value, std::chars_format::fixed, std::max(shown - 1 - exponent, 0));
}

class Formatter {
 public:
  std::string out;

  void print(const Value& value, const Spec& spec, int depth = 0) {
    if (depth > kMaxShownDepth || out.size() > (64u << 20)) return;
    if (spec.verb == 'T') return text(type_name(value), plain(spec, 's'));
    if (value.is_json_number() && !std::u32string_view(U"vsq").contains(spec.verb))
      return print(value.as_number(), spec, depth);
    switch (value.kind()) {
      case Value::Kind::kNil: return nil(spec, depth);
      case Value::Kind::kBool:
        return spec.verb == 't' || spec.verb == 'v' ? pad(*value.boolean() ? "true" : "false", spec) : bad(value, spec);
      case Value::Kind::kInt:
        return integer(value, static_cast<uint64_t>(*value.integer()), *value.integer() < 0, spec);
      case Value::Kind::kUint: return integer(value, *value.natural(), false, spec);
      case Value::Kind::kFloat: return real(value, *value.real(), spec);
      case Value::Kind::kText:
        return std::u32string_view(U"vsxXq").contains(spec.verb) ? text(*value.text(), spec) : bad(value, spec);
      case Value::Kind::kList: return list(value, spec, depth);
      case Value::Kind::kMap: return map(value, spec, depth);
      case Value::Kind::kRecord: return record(value, spec, depth);
      case Value::Kind::kObject:
        return text((*value.object())->text(),
                    std::u32string_view(U"xXq").contains(spec.verb) ? spec : plain(spec, 's'));
    }
  }

  void pad(std::string_view body, const Spec& spec) {
    const size_t length = spec.width ? count_runes(body) : 0;
    const size_t missing =
        spec.width && static_cast<size_t>(*spec.width) > length ? static_cast<size_t>(*spec.width) - length : 0;
    if (!spec.minus) out.append(missing, spec.zero ? '0' : ' ');
    out += body;
    if (spec.minus) out.append(missing, ' ');
  }

  void bad(const Value& value, Spec spec) {
    out += "%!";
    append_rune(out, spec.verb);
    out += '(';
    if (value.is_nil()) {
      out += "<nil>)";
      return;
    }
    out += type_name(value) + "=";
    spec.verb = 'v';
    print(value, spec, 1);
    out += ')';
  }

 private:
  static Spec plain(Spec spec, char32_t verb) {
    spec.verb = verb;
    return spec;
  }

  void nil(const Spec& spec, int depth) {
    if (depth > 0) out += spec.syntax ? "interface {}(nil)" : "<nil>";
    else if (spec.verb != 'v') bad(Value(), spec);
    else pad("<nil>", spec);
  }

  void text(std::string_view body, const Spec& spec) {
    const bool hex = spec.verb == 'x' || spec.verb == 'X';
    if (spec.precision) {
      std::string_view rest = body;
      size_t left = static_cast<size_t>(*spec.precision);
      if (hex) rest.remove_prefix(std::min(left, rest.size()));
      else
        for (; left > 0 && !rest.empty(); --left) take_rune(rest);
      body = body.substr(0, body.size() - rest.size());
    }
    if (hex) return pad(hex_text(body, spec), spec);
    if (spec.verb == 'q' || spec.syntax)
      return pad(quote_text(body, spec.plus ? Quote::kAscii : spec.sharp ? Quote::kRaw : Quote::kPlain), spec);
    pad(body, spec);
  }

  // "% x" has spaces between bytes, "%#x" a 0x before the first, and both one before each.
  static std::string hex_text(std::string_view body, const Spec& spec) {
    const bool large = spec.verb == 'X';
    const std::string_view prefix = spec.sharp ? large ? "0X" : "0x" : "";
    std::string text;
    for (size_t i = 0; i < body.size(); ++i) {
      if (spec.space && i > 0) text += ' ';
      if (i == 0 || spec.space) text += prefix;
      const auto byte = static_cast<unsigned char>(body[i]);
      text += large ? std::format("{:02X}", byte) : std::format("{:02x}", byte);
    }
    return text;
  }

  void integer(const Value& value, uint64_t bits, bool negative, const Spec& spec) {
    const uint64_t size = negative ? 0 - bits : bits;
    switch (spec.verb) {
      case 'v':
        if (spec.syntax && value.kind() == Value::Kind::kUint) {
          Spec hex = plain(spec, 'x');
          hex.sharp = true;
          return number(size, false, 16, hex);
        }
        return number(size, negative, 10, spec);
      case 'd': return number(size, negative, 10, spec);
      case 'b': return number(size, negative, 2, spec);
      case 'o':
      case 'O': return number(size, negative, 8, spec);
      case 'x':
      case 'X': return number(size, negative, 16, spec);
      case 'c': {
        std::string rune;
        append_rune(rune, bits > 0x10ffff ? kReplacementRune : static_cast<uint32_t>(bits));
        return pad(rune, spec);
      }
      case 'q':
        return pad(quote_rune(bits > 0x10ffff ? kReplacementRune : static_cast<uint32_t>(bits),
                              spec.plus ? Quote::kAscii : Quote::kPlain),
                   spec);
      case 'U': return unicode(bits, spec);
      default: return bad(value, spec);
    }
  }

  void unicode(uint64_t value, const Spec& spec) {
    std::string body = std::format("{:X}", value);
    const size_t least = static_cast<size_t>(std::max(spec.precision.value_or(4), 4));
    if (body.size() < least) body.insert(0, least - body.size(), '0');
    body.insert(0, "U+");
    if (spec.sharp && value <= 0x10ffff) {
      const std::string quoted = quote_rune(static_cast<uint32_t>(value), Quote::kPlain);
      if (!quoted.starts_with("'\\") || value == '\\' || value == '\'') {
        body += " '";
        append_rune(body, static_cast<uint32_t>(value));
        body += "'";
      }
    }
    Spec flat = spec;
    flat.zero = false;
    pad(body, flat);
  }

  void number(uint64_t size, bool negative, int base, const Spec& spec) {
    if (spec.precision == 0 && size == 0) {
      Spec blank = spec;
      blank.zero = false;
      return pad("", blank);
    }
    char digits[72];
    const auto end = std::to_chars(digits, digits + sizeof digits, size, base);
    std::string body(digits, end.ptr);
    if (spec.verb == 'X')
      std::ranges::transform(body, body.begin(), [](char c) { return c >= 'a' ? static_cast<char>(c - 32) : c; });
    const bool sign = negative || spec.plus || spec.space;
    size_t least = static_cast<size_t>(spec.precision.value_or(0));
    if (!spec.precision && spec.zero && !spec.minus && spec.width)
      least = static_cast<size_t>(std::max(*spec.width - (sign ? 1 : 0), 0));
    if (body.size() < least) body.insert(0, least - body.size(), '0');
    if (spec.sharp && base == 8 && !body.starts_with('0')) body.insert(0, "0");
    if (spec.sharp && base == 2) body.insert(0, "0b");
    if (spec.sharp && base == 16) body.insert(0, spec.verb == 'X' ? "0X" : "0x");
    if (spec.verb == 'O') body.insert(0, "0o");
    if (sign) body.insert(0, 1, negative ? '-' : spec.plus ? '+' : ' ');
    Spec flat = spec;
    flat.zero = false;
    pad(body, flat);
  }

  void real(const Value& value, double number, const Spec& spec) {
    const char32_t verb = spec.verb == 'v' ? 'g' : spec.verb == 'F' ? 'f' : spec.verb;
    if (!std::u32string_view(U"beEfgGxX").contains(verb)) return bad(value, spec);
    const int usual = verb == 'e' || verb == 'E' || verb == 'f' ? 6 : -1;
    std::string body = format_float(std::fabs(number), static_cast<char>(verb), spec.precision.value_or(usual));
    const bool finite = std::isfinite(number);
    if (spec.sharp && finite && verb != 'b') body = with_point(body, verb, spec.precision);
    const bool negative = std::signbit(number) && !std::isnan(number);
    const bool plus = spec.plus || (std::isinf(number) && !spec.space);
    const std::string sign = negative ? "-" : plus ? "+" : spec.space ? " " : "";
    Spec flat = spec;
    flat.zero = false;
    const size_t length = body.size() + sign.size();
    if (spec.zero && !spec.minus && finite && spec.width && static_cast<size_t>(*spec.width) > length)
      body.insert(0, static_cast<size_t>(*spec.width) - length, '0');
    pad(sign + body, flat);
  }

  // %#g keeps the point and the zeros that the precision asks for.
  static std::string with_point(std::string body, char32_t verb, std::optional<int> precision) {
    const size_t mark = body.find_first_of("eEpP");
    std::string tail = mark == body.npos ? "" : body.substr(mark);
    body = body.substr(0, mark);
    if (body.find('.') == body.npos) body += '.';
    if (verb != 'g' && verb != 'G') return body + tail;
    const auto digits =
        std::ranges::count_if(body, [](char c) { return c >= '0' && c <= '9'; }) - (body.starts_with("0.") ? 1 : 0);
    const int wanted = precision.value_or(6) == 0 ? 1 : precision.value_or(6);
    if (digits < wanted) body.append(static_cast<size_t>(wanted - digits), '0');
    return body + tail;
  }

  void list(const Value& value, const Spec& spec, int depth) {
    const List& items = *value.list();
    out += spec.syntax ? type_name(value) + "{" : "[";
    for (size_t i = 0; i < items.size(); ++i) {
      if (i > 0) out += spec.syntax ? ", " : " ";
      print(items[i], spec, depth + 1);
    }
    out += spec.syntax ? '}' : ']';
  }

  void map(const Value& value, const Spec& spec, int depth) {
    out += spec.syntax ? type_name(value) + "{" : "map[";
    bool first = true;
    for (const auto& [key, item] : value.map()->entries) {
      if (!std::exchange(first, false)) out += spec.syntax ? ", " : " ";
      print(Value(key), spec, depth + 1);
      out += ':';
      print(item, spec, depth + 1);
    }
    out += spec.syntax ? '}' : ']';
  }

  void record(const Value& value, const Spec& spec, int depth) {
    out += spec.syntax ? type_name(value) + "{" : "{";
    bool first = true;
    for (const auto& [name, item] : value.record()->fields) {
      if (!std::exchange(first, false)) out += spec.syntax ? ", " : " ";
      if (spec.syntax || spec.named) out += name + ":";
      print(item, spec, depth + 1);
    }
    out += '}';
  }
};

// Reads a format from left to right.
class Printf {
 public:
  Printf(std::string_view format, std::span<const Value> arguments) : rest_(format), arguments_(arguments) {}

  std::string run() {
    while (!rest_.empty()) {
      const size_t percent = std::min(rest_.find('%'), rest_.size());
      formatter_.out += rest_.substr(0, percent);
      rest_.remove_prefix(percent);
      if (rest_.empty()) break;
      rest_.remove_prefix(1);
      directive();
    }
    if (!reordered_ && next_ < arguments_.size()) extra();
    return std::move(formatter_.out);
  }

 private:
  char peek() const { return rest_.empty() ? '\0' : rest_.front(); }

  void directive() {
    Spec spec;
    flags(spec);
    good_index_ = true;
    bool after_index = argument_index();
    if (peek() == '*') {
      rest_.remove_prefix(1);
      const std::optional<int> width = star();
      if (!width) formatter_.out += "%!(BADWIDTH)";
      spec.width = width;
      if (width && *width < 0) {
        spec.width = -*width;
        spec.minus = true;
        spec.zero = false;
      }
      after_index = false;
    } else {
      spec.width = digits();
      if (after_index && spec.width) good_index_ = false;
    }
    if (peek() == '.') {
      rest_.remove_prefix(1);
      if (after_index) good_index_ = false;
      after_index = argument_index();
      precision(spec, after_index);
    }
    if (!after_index) after_index = argument_index();
    verb(spec);
  }

  void flags(Spec& spec) {
    for (; !rest_.empty(); rest_.remove_prefix(1)) {
      switch (peek()) {
        case '#': spec.sharp = true; break;
        case '0': spec.zero = true; break;
        case '+': spec.plus = true; break;
        case '-': spec.minus = true; break;
        case ' ': spec.space = true; break;
        default: spec.zero = spec.zero && !spec.minus; return;
      }
    }
  }

  void precision(Spec& spec, bool& after_index) {
    if (peek() != '*') {
      spec.precision = digits().value_or(0);
      return;
    }
    rest_.remove_prefix(1);
    const std::optional<int> given = star();
    if (!given) formatter_.out += "%!(BADPREC)";
    if (given && *given >= 0) spec.precision = given;
    after_index = false;
  }

  void verb(Spec spec) {
    if (rest_.empty()) {
      formatter_.out += "%!(NOVERB)";
      return;
    }
    spec.verb = take_rune(rest_);
    if (spec.verb == '%') {
      formatter_.out += '%';
      return;
    }
    if (!good_index_ || next_ >= arguments_.size()) {
      formatter_.out += "%!";
      append_rune(formatter_.out, spec.verb);
      formatter_.out += good_index_ ? "(MISSING)" : "(BADINDEX)";
      return;
    }
    if (spec.verb == 'v') {
      spec.syntax = std::exchange(spec.sharp, false);
      spec.named = std::exchange(spec.plus, false);
    }
    const Value& argument = arguments_[next_++];
    if (spec.verb == 'p') formatter_.bad(argument, spec);
    else formatter_.print(argument, spec);
  }

  std::optional<int> digits() {
    if (peek() < '0' || peek() > '9') return std::nullopt;
    int out = 0;
    for (; peek() >= '0' && peek() <= '9'; rest_.remove_prefix(1))
      out = std::min(out * 10 + (peek() - '0'), kMaxWidth + 1);
    return out > kMaxWidth ? std::nullopt : std::optional(out);
  }

  std::optional<int> star() {
    if (next_ >= arguments_.size()) return std::nullopt;
    const int64_t* value = arguments_[next_++].integer();
    if (value == nullptr || *value > kMaxWidth || *value < -kMaxWidth) return std::nullopt;
    return static_cast<int>(*value);
  }

  // "[3]" before a verb, width or precision.
  bool argument_index() {
    if (peek() != '[') return false;
    reordered_ = true;
    const size_t close = rest_.find(']');
    const auto number =
        close == rest_.npos ? Result<uint64_t>(Code::kInvalid, "") : parse_uint(rest_.substr(1, close - 1));
    rest_.remove_prefix(close == rest_.npos ? 1 : close + 1);
    if (!number.ok() || *number < 1 || *number > arguments_.size()) {
      good_index_ = false;
      return number.ok();
    }
    next_ = *number - 1;
    return true;
  }

  void extra() {
    formatter_.out += "%!(EXTRA ";
    for (size_t i = next_; i < arguments_.size(); ++i) {
      if (i > next_) formatter_.out += ", ";
      if (arguments_[i].is_nil()) {
        formatter_.out += "<nil>";
        continue;
      }
      formatter_.out += type_name(arguments_[i]) + "=";
      formatter_.print(arguments_[i], Spec());
    }
    formatter_.out += ')';
  }

  std::string_view rest_;
  std::span<const Value> arguments_;
  Formatter formatter_;
  size_t next_ = 0;
  bool reordered_ = false, good_index_ = true;
};

}  // namespace

std::string type_name(const Value& value) {
  switch (value.kind()) {
    case Value::Kind::kNil: return "<nil>";
    case Value::Kind::kBool: return "bool";
    case Value::Kind::kInt: return "int";
    case Value::Kind::kUint: return "uint64";
    case Value::Kind::kFloat: return "float64";
    case Value::Kind::kText: return value.is_json_number() ? "json.Number" : "string";
    case Value::Kind::kList: return "[]interface {}";
    case Value::Kind::kMap:
      return value.map()->zero.text() != nullptr ? "map[string]string" : "map[string]interface {}";
    case Value::Kind::kRecord: return value.record()->type;
    case Value::Kind::kObject: return "*object";
  }
  return "";
}

std::string format_float(double value, char verb, int precision) {
  if (std::isnan(value)) return "NaN";
  if (std::isinf(value)) return value > 0 ? "Inf" : "-Inf";
  std::string out;
  switch (verb) {
    case 'e':
    case 'E': out = with_long_exponent(to_text(value, std::chars_format::scientific, precision)); break;
    case 'f': out = to_text(value, std::chars_format::fixed, precision); break;
    case 'x':
    case 'X': {
      out = with_long_exponent(to_text(value, std::chars_format::hex, precision));
      out.insert(out.starts_with('-') ? 1 : 0, "0x");
      break;
    }
    case 'b': {
      int exponent = 0;
      const double fraction = std::frexp(value, &exponent);
      const auto mantissa = static_cast<int64_t>(std::ldexp(fraction, 53));
      return std::format("{}p{:+}", mantissa, value == 0 ? -1074 : exponent - 53);
    }
    default: out = general_float(value, precision); break;
  }
  if (verb >= 'A' && verb <= 'Z')
    std::ranges::transform(out, out.begin(),
                           [](char c) { return c >= 'a' && c <= 'z' ? static_cast<char>(c - 32) : c; });
  return out;
}

std::string sprint(std::span<const Value> arguments) {
  Formatter formatter;
  for (size_t i = 0; i < arguments.size(); ++i) {
    if (i > 0 && arguments[i].text() == nullptr && arguments[i - 1].text() == nullptr) formatter.out += ' ';
    formatter.print(arguments[i], Spec());
  }
  return std::move(formatter.out);
}

std::string sprintln(std::span<const Value> arguments) {
  Formatter formatter;
  for (size_t i = 0; i < arguments.size(); ++i) {
    if (i > 0) formatter.out += ' ';
    formatter.print(arguments[i], Spec());
  }
  return formatter.out + "\n";
}

std::string sprintf(std::string_view format, std::span<const Value> arguments) {
  return Printf(format, arguments).run();
}

}  // namespace steppe::gotemplate
