// Sprig's functions over words, regular expressions, URLs and floating-point numbers.
#include <re2/re2.h>

#include <algorithm>
#include <cctype>
#include <charconv>
#include <cmath>

#include "agent/jobspec/template_library/typed.h"
#include "init/base/text.h"

namespace steppe::gotemplate {
namespace {

constexpr std::string_view kBase32 = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
constexpr int64_t kLongestSequence = 1'000'000;

bool is_capital(char c) { return c >= 'A' && c <= 'Z'; }
bool is_small(char c) { return c >= 'a' && c <= 'z'; }
char other_case(char c) { return is_capital(c) || is_small(c) ? static_cast<char>(c ^ 0x20) : c; }

// "HTTPServer name" -> "http_server_name".
std::string joined_words(const std::string& text, char glue) {
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    const bool ends_capitals = i + 1 < text.size() && is_small(text[i + 1]);
    if (i > 0 && is_capital(c) && out.back() != glue && (!is_capital(text[i - 1]) || ends_capitals)) out += glue;
    out += c == ' ' || c == '-' || c == '_' ? glue : is_capital(c) ? other_case(c) : c;
  }
  return out;
}

std::string camel_case(const std::string& text) {
  std::string out;
  bool begins = true;
  for (const char c : text) {
    const bool parts = c == ' ' || c == '-' || c == '_';
    if (!parts) out += begins && is_small(c) ? other_case(c) : c;
    begins = parts;
  }
  return out;
}

// Calls change(letter) for the first letter of each word.
std::string each_initial(std::string text, const std::function<void(char&)>& change) {
  for (size_t i = 0; i < text.size(); ++i) {
    const auto blank = [&](size_t at) { return std::isspace(static_cast<unsigned char>(text[at])) != 0; };
    if (!blank(i) && (i == 0 || blank(i - 1))) change(text[i]);
  }
  return text;
}

// Breaks at spaces. A longer word keeps a line to itself.
std::string wrapped(int64_t width, const std::string& text) {
  std::string out;
  size_t line = 0;
  for (const std::string_view word : split(text, ' ')) {
    if (word.empty()) continue;
    if (line > 0) out += std::cmp_greater(line + 1 + word.size(), width) ? '\n' : ' ';
    line = (line == 0 || out.back() == '\n' ? 0 : line + 1) + word.size();
    out += word;
  }
  return out;
}

std::string to_base32(const std::string& text) {
  std::string out;
  uint32_t held = 0;
  int bits = 0;
  for (const unsigned char c : text) {
    held = held << 8 | c;
    for (bits += 8; bits >= 5; bits -= 5) out += kBase32[held >> (bits - 5) & 31];
  }
  if (bits > 0) out += kBase32[held << (5 - bits) & 31];
  return out.append((8 - out.size() % 8) % 8, '=');
}

Result<std::string> from_base32(const std::string& text) {
  std::string out;
  uint32_t held = 0;
  int bits = 0;
  for (const char c : text.substr(0, text.find('='))) {
    const size_t digit = kBase32.find(c);
    if (digit == std::string_view::npos) return Error(Code::kInvalid, "illegal base32 data");
    held = held << 5 | static_cast<uint32_t>(digit);
    bits += 5;
    if (bits < 8) continue;
    bits -= 8;
    out += static_cast<char>(held >> bits);
  }
  return out;
}

// regexp.Split of Go.
Result<Value> regex_split(const std::string& pattern, const std::string& text, int64_t most) {
  STEPPE_TRY(const std::vector<std::string_view> matches, regex_matches(pattern, text, most));
  if (most == 0) return Value(List());
  if (text.empty() && !pattern.empty()) return Value(List{""});
  List parts;
  size_t begin = 0, end = 0;
  for (const std::string_view match : matches) {
    if (most > 0 && std::cmp_equal(parts.size(), most - 1)) break;
    end = static_cast<size_t>(match.data() - text.data());
    if (end + match.size() != 0) parts.emplace_back(text.substr(begin, end - begin));
    begin = end + match.size();
  }
  if (end != text.size()) parts.emplace_back(text.substr(begin));
  return Value(std::move(parts));
}

Value split_numbered(const std::string& separator, int64_t most, const std::string& text) {
  Texts parts = most == 0 ? Texts() : split_text(text, separator);
  if (most > 0 && std::cmp_greater(parts.size(), most)) {
    std::string rest = join(Texts(parts.begin() + most - 1, parts.end()), separator);
    parts.resize(static_cast<size_t>(most));
    parts.back() = std::move(rest);
  }
  Map out{.zero = ""};
  for (size_t i = 0; i < parts.size(); ++i) out.entries[std::format("_{}", i)] = parts[i];
  return out;
}

// seq(1): LAST, FIRST LAST, or FIRST STEP LAST.
Result<Value> sequence(Arguments arguments) {
  if (arguments.empty() || arguments.size() > 3) return Value("");
  const auto at = [&](size_t i) { return std::clamp<int64_t>(number_of(arguments[i]), INT32_MIN, INT32_MAX); };
  const int64_t first = arguments.size() == 1 ? 1 : at(0), last = at(arguments.size() - 1);
  const int64_t step = arguments.size() == 3 ? at(1) : last < first ? -1 : 1;
  if (step != 0 && (last - first) / step > kLongestSequence)
    return Error(Code::kExhausted, std::format("a sequence has {} numbers at most", kLongestSequence));
  Texts numbers;
  for (int64_t i = first; step != 0 && (step > 0 ? i <= last : i >= last); i += step)
    numbers.push_back(std::to_string(i));
  return Value(join(numbers, " "));
}

// RFC 3986, appendix B.
Value url_parts(const std::string& url) {
  static const RE2 kUrl(
      R"((?s)(?:([a-zA-Z][a-zA-Z0-9+.-]*):)?(?://(?:([^/?#]*)@)?([^/?#]*))?([^?#]*)(?:\?([^#]*))?(?:#(.*))?)");
  std::string scheme, user, host, path, query, fragment;
  RE2::FullMatch(url, kUrl, &scheme, &user, &host, &path, &query, &fragment);
  const bool opaque = !scheme.empty() && host.empty() && !path.starts_with('/');
  const std::string name = host.starts_with('[') ? host.substr(1, host.find(']') - 1) : host.substr(0, host.find(':'));
  return Map{.entries = {{"scheme", lower(scheme)},
                         {"userinfo", user},
                         {"host", host},
                         {"hostname", name},
                         {"path", opaque ? "" : path},
                         {"opaque", opaque ? path : ""},
                         {"query", query},
                         {"fragment", fragment}}};
}

std::string url_of_parts(const Map& parts) {
  const auto part = [&](const char* name, std::string_view before, std::string_view after = "") {
    const auto found = parts.entries.find(name);
    return found == parts.entries.end() || !found->second.truth()
               ? ""
               : std::format("{}{}{}", before, show(found->second), after);
  };
  const std::string authority = part("userinfo", "", "@") + part("host", ""), path = part("path", "");
  const std::string opaque = part("opaque", "");
  const std::string slash = authority.empty() || path.empty() || path.starts_with('/') ? "" : "/";
  const std::string place = !opaque.empty() ? opaque : (authority.empty() ? "" : "//") + authority + slash + path;
  return part("scheme", "", ":") + place + part("query", "?") + part("fragment", "#");
}

// Sprig calculates in decimal: 0.1 + 0.2 is 0.3. Rounding to 15 digits gives the same for numbers that people write.
Function fold_reals(double (*step)(double, double)) {
  return [step](Arguments arguments) -> Result<Value> {
    double sum = arguments.empty() ? 0 : real_of(arguments[0]);
    for (size_t i = 1; i < arguments.size(); ++i) sum = step(sum, real_of(arguments[i]));
    if (!std::isfinite(sum)) return Error(Code::kInvalid, "division by zero, or a number out of range");
    return Value(parse_double(std::format("{:.15g}", sum)).value_or(sum));
  };
}

void add_reals(Functions& out) {
  out["addf"] = fold_reals([](double a, double b) { return a + b; });
  out["subf"] = fold_reals([](double a, double b) { return a - b; });
  out["mulf"] = fold_reals([](double a, double b) { return a * b; });
  out["divf"] = fold_reals([](double a, double b) { return a / b; });
  out["maxf"] = fold_reals([](double a, double b) { return std::max(a, b); });
  out["minf"] = fold_reals([](double a, double b) { return std::min(a, b); });
  out["add1f"] = typed(+[](const Value& value) { return real_of(value) + 1; });
  out["seq"] = sequence;
  out["toDecimal"] = typed(+[](const Value& octal) {
    const std::string text = show(octal);
    int64_t number = 0;
    return std::from_chars(text.data(), text.data() + text.size(), number, 8).ptr == text.data() + text.size() ? number
                                                                                                               : 0;
  });
  out["duration"] = typed(+[](const Value& count) {
    return format_duration(std::chrono::seconds(std::clamp<int64_t>(number_of(count), -9'000'000'000, 9'000'000'000)));
  });
}

void add_expressions(Functions& out) {
  out["regexFind"] = typed(+[](const std::string& pattern, const std::string& text) -> Result<std::string> {
    STEPPE_TRY(const std::vector<std::string_view> found, regex_matches(pattern, text, 1));
    return std::string(found.empty() ? "" : found[0]);
  });
  out["regexFindAll"] = typed(+[](const std::string& pattern, const std::string& text, int64_t most) -> Result<List> {
    STEPPE_TRY(const std::vector<std::string_view> found, regex_matches(pattern, text, most));
    return List(found.begin(), found.end());
  });
  out["regexSplit"] = typed(+regex_split);
  out["regexReplaceAllLiteral"] =
      typed(+[](const std::string& pattern, std::string text, const std::string& replacement) {
        return regex_replace(pattern, replace_all(replacement, "$", "$$"), std::move(text));
      });
  out["regexQuoteMeta"] = typed(+[](const std::string& text) {
    std::string quoted;
    for (const char c : text) quoted.append(std::string_view(R"(\.+*?()|[]{}^$)").contains(c) ? 1 : 0, '\\') += c;
    return quoted;
  });
}

}  // namespace

void add_sprig_words(Functions& out) {
  add_reals(out);
  add_expressions(out);
  out["snakecase"] = typed(+[](const std::string& text) { return joined_words(text, '_'); });
  out["kebabcase"] = typed(+[](const std::string& text) { return joined_words(text, '-'); });
  out["camelcase"] = typed(+camel_case);
  out["swapcase"] = typed(+[](std::string text) {
    std::ranges::transform(text, text.begin(), other_case);
    return text;
  });
  out["untitle"] = typed(+[](std::string text) {
    return each_initial(std::move(text), [](char& c) { c = is_capital(c) ? other_case(c) : c; });
  });
  out["initials"] = typed(+[](std::string text) {
    std::string initials;
    each_initial(std::move(text), [&](char& c) { initials += c; });
    return initials;
  });
  out["wrap"] = typed(+wrapped);
  out["b32enc"] = typed(+to_base32);
  out["b32dec"] = typed(+from_base32);
  out["splitn"] = typed(+split_numbered);
  out["urlParse"] = typed(+url_parts);
  out["urlJoin"] = typed(+url_of_parts);
}

}  // namespace steppe::gotemplate
