#include "agent/compose/interpolation.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"

namespace steppe::compose {
namespace {

constexpr int kMaxNesting = 16;
constexpr size_t kMaxValueBytes = 1 << 20, kMaxEnvBytes = 4 << 20;
constexpr size_t kNowhere = std::string_view::npos;

bool is_digit_byte(char c) { return c >= '0' && c <= '9'; }
bool is_name_byte(char c) { return c == '_' || is_digit_byte(c) || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); }

std::string_view leading_name(std::string_view text) {
  if (text.empty() || is_digit_byte(text[0])) return {};
  return text.substr(0, static_cast<size_t>(std::ranges::find_if_not(text, is_name_byte) - text.begin()));
}

// `text` begins behind "${". Braces of a default pair up; if they do not, the last one closes.
size_t closing_brace(std::string_view text) {
  int open = 1;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '{') ++open;
    if (text[i] == '}' && --open == 0) return i;
  }
  return text.rfind('}');
}

class Interpolator {
 public:
  explicit Interpolator(const Lookup& lookup) : lookup_(lookup) {}

  Result<> add(std::string_view text, int depth) {
    if (depth > kMaxNesting) return {Code::kInvalid, "its variables are nested too deeply"};
    for (size_t dollar = text.find('$'); dollar != kNowhere; dollar = text.find('$')) {
      out.text += text.substr(0, dollar);
      text.remove_prefix(dollar + 1);

      const size_t at = out.text.size(), values_before = values_;
      std::optional<std::string_view> used;
      std::optional<std::string> alternative;
      if (text.starts_with('{')) {
        const size_t end = closing_brace(text.substr(1));
        if (end == kNowhere) return malformed();
        STEPPE_TRY_VOID(add_braced(text.substr(1, end), depth));
        used = leading_name(text.substr(1));
        const std::string_view form = text.substr(1, end).substr(used->size());
        if (form.starts_with('+') || form.starts_with(":+")) alternative = form.substr(form.find('+') + 1);
        text.remove_prefix(end + 2);
      } else if (const std::string_view name = leading_name(text); !name.empty()) {
        add_value(name, lookup_(name));
        used = name;
        text.remove_prefix(name.size());
      } else {
        out.text += '$';
        if (text.starts_with('$')) text.remove_prefix(1);
      }
      if (depth == 0 && used)
        out.uses.push_back({std::string(*used), at, out.text.size() - at, values_ > values_before, alternative});
      if (out.text.size() > kMaxValueBytes) return {Code::kInvalid, "the value is longer than 1 MiB"};
    }
    out.text += text;
    return {};
  }

  Interpolated out;

 private:
  static Error malformed() {
    return {Code::kInvalid, "a variable is written as ${NAME} or ${NAME:-default}; write $$ for a dollar sign"};
  }

  void add_value(std::string_view name, std::optional<std::string_view> value) {
    if (!value) out.unset.emplace(name);
    else if (!value->empty()) out.used.emplace(name);
    out.text += value.value_or("");
    values_ += value.value_or("").empty() ? 0 : 1;
  }

  Result<> add_braced(std::string_view inside, int depth) {
    const std::string_view name = leading_name(inside);
    std::string_view rest = inside.substr(name.size());
    if (name.empty()) return malformed();

    const std::optional<std::string_view> value = lookup_(name);
    if (rest.empty()) {
      add_value(name, value);
      return {};
    }

    const bool empty_is_unset = rest.starts_with(':');
    if (empty_is_unset) rest.remove_prefix(1);
    if (rest.empty() || !std::string_view("-+?").contains(rest[0])) return malformed();

    const bool is_set = value && !(empty_is_unset && value->empty());
    if (rest[0] == '+') return is_set ? add(rest.substr(1), depth + 1) : Result<>();
    if (is_set) add_value(name, value);
    else if (rest[0] == '-') return add(rest.substr(1), depth + 1);
    else
      return {Code::kInvalid,
              std::format("set the variable {} in .env{}{}", name, rest.size() > 1 ? ": " : "", rest.substr(1))};
    return {};
  }

  const Lookup& lookup_;
  size_t values_ = 0;  // that are in the text so far
};

// The escapes of a value in double quotes. The result is still to be interpolated.
std::string unescape(std::string_view text) {
  constexpr std::string_view kLetters = "abfnrtv\\", kBytes = "\a\b\f\n\r\t\v\\";
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    const char next = text[i] == '\\' && i + 1 < text.size() ? text[i + 1] : ' ';
    const std::string_view octal = next == '0' ? text.substr(i + 2, 3) : "";
    if (next == '$' || kLetters.contains(next)) {
      out += next == '$' ? "$$" : kBytes.substr(kLetters.find(next), 1);
      ++i;
    } else if (octal.size() == 3 && octal.find_first_not_of("01234567") == kNowhere && octal < "200" &&
               octal != "000") {
      out += static_cast<char>((octal[0] - '0') * 64 + (octal[1] - '0') * 8 + (octal[2] - '0'));
      i += 4;
    } else {
      out += text[i];
    }
  }
  return out;
}

class EnvReader {
 public:
  EnvReader(const std::string& name, std::string_view text, const Lookup& outer, EnvFormat format)
      : name_(name), rest_(text), outer_(outer), format_(format) {}

  Result<EnvFile> read() {
    if (rest_.contains('\0') || !is_utf8(rest_)) return {Code::kInvalid, name_ + ": save the file as UTF-8"};
    if (rest_.contains('\r') && !rest_.contains('\n') && rest_.find('\r') + 1 < rest_.size())
      return {Code::kInvalid, name_ + ": its lines end with a carriage return alone: save it with line feeds"};

    while (true) {
      skip(std::min(rest_.find_first_not_of(" \t\r\n\v\f"), rest_.size()));
      if (rest_.empty()) return std::move(out_);

      const uint32_t line = line_;
      if (rest_.starts_with('#')) take_line();
      else STEPPE_TRY_VOID(read_entry().wrap(std::format("{}:{}", name_, line)));
    }
  }

 private:
  void skip(size_t bytes) {
    line_ += static_cast<uint32_t>(std::ranges::count(rest_.substr(0, bytes), '\n'));
    rest_.remove_prefix(bytes);
  }

  std::string_view take_line() {
    const std::string_view line = rest_.substr(0, rest_.find('\n'));
    skip(line.size());
    return line;
  }

  std::optional<std::string_view> find(std::string_view name) const {
    if (const auto value = outer_(name)) return value;
    return lookup_in(own_)(name);
  }

  Result<> read_entry() {
    const uint32_t line = line_;
    if (rest_.starts_with("export ") || rest_.starts_with("export\t")) skip(7);
    const size_t end = std::min(rest_.find_first_of(format_ == EnvFormat::kRaw ? "=\n" : "=:\n"), rest_.size());
    const std::string key(trim(rest_.substr(0, end)));
    if (key.empty() ||
        !std::ranges::all_of(key, [](char c) { return is_name_byte(c) || std::string_view(".-[]").contains(c); }))
      return {Code::kInvalid, "a line must be NAME=value, with letters, digits and _ in the name, or begin with #"};

    std::optional<std::string> value;
    if (end == rest_.size() || rest_[end] == '\n') {
      skip(end);
      value = outer_(key);
    } else {
      skip(end + 1);
      STEPPE_TRY(value, read_value());
    }
    if (!value) return {};

    bytes_ += value->size();
    if (bytes_ > kMaxEnvBytes) return {Code::kInvalid, "the values have more than 4 MiB"};
    own_[key] = *value;
    out_.entries.push_back({key, *std::move(value), line});
    return {};
  }

  Result<std::string> read_value() {
    if (format_ == EnvFormat::kRaw) {
      const std::string_view line = take_line();
      return std::string(line.substr(0, line.size() - (line.ends_with('\r') ? 1 : 0)));
    }

    skip(std::min(rest_.find_first_not_of(" \t\r\v\f"), rest_.size()));
    if (!rest_.starts_with('"') && !rest_.starts_with('\'')) {
      const std::string_view line = take_line();
      return expand(trim(line.substr(0, line.find(" #"))));
    }

    const char quote = rest_[0];
    std::string text;
    for (size_t i = 1; i < rest_.size(); ++i) {
      if (rest_[i] == quote) {
        skip(i + 1);
        return quote == '"' ? expand(unescape(text)) : text;
      }
      if (rest_[i] == '\\' && i + 1 < rest_.size()) {
        ++i;
        if (rest_[i] != quote) text += '\\';
      }
      text += rest_[i];
    }
    return {Code::kInvalid, "the value's quote is never closed"};
  }

  Result<std::string> expand(std::string_view text) {
    STEPPE_TRY(Interpolated done, interpolate(text, [this](std::string_view name) { return find(name); }));
    // The name is not shown, since it may be the rest of a password.
    if (!done.unset.empty()) {
      out_.notes.push_back(std::format(
          "{}:{}: a $ in this value names a variable that is not set, and is dropped with it; put single quotes around "
          "the value to keep it",
          name_, line_));
    }
    return std::move(done.text);
  }

  const std::string& name_;
  std::string_view rest_;
  const Lookup& outer_;
  const EnvFormat format_;
  uint32_t line_ = 1;
  size_t bytes_ = 0;
  Variables own_;
  EnvFile out_;
};

}  // namespace

Lookup lookup_in(const Variables& variables) {
  return [&variables](std::string_view name) {
    const auto found = variables.find(name);
    return found == variables.end() ? std::nullopt : std::optional<std::string_view>(found->second);
  };
}

bool is_variable_name(std::string_view text) { return !text.empty() && leading_name(text) == text; }

Result<Interpolated> interpolate(std::string_view text, const Lookup& lookup) {
  Interpolator interpolator(lookup);
  STEPPE_TRY_VOID(interpolator.add(text, 0));
  return std::move(interpolator.out);
}

Result<EnvFile> parse_env_file(const std::string& name, std::string_view text, const Lookup& outer, EnvFormat format) {
  return EnvReader(name, text, outer, format).read();
}

std::string env_line(std::string_view name, std::string_view value) {
  const auto is_plain = [](char c) { return is_name_byte(c) || std::string_view("-+.,:/@=").contains(c); };
  if (std::ranges::all_of(value, is_plain)) return std::format("{}={}\n", name, value);

  std::string quoted;
  for (const char c : value) {
    if (std::string_view("\"\\$\n").contains(c)) quoted += '\\';
    quoted += c == '\n' ? 'n' : c;
  }
  return std::format("{}=\"{}\"\n", name, quoted);
}

Result<Words> split_words(std::string_view text) {
  Words out;
  std::optional<std::string> word;
  const auto add = [&](char c) { (word ? *word : word.emplace()) += c; };
  char quote = 0;
  for (size_t i = 0; i < text.size() && !out.is_cut; ++i) {
    const char c = text[i];
    if (c == '\\' && quote != '\'') {
      if (++i == text.size()) return {Code::kInvalid, "the command ends with a backslash"};
      add(text[i] == 'n' ? '\n' : text[i] == 't' ? '\t' : text[i]);
    } else if (quote != 0) {
      if (c != quote || c == '`' || c == ')') add(c);
      if (c == quote) quote = 0;
    } else if (c == '`' || (c == '(' && i > 0 && text[i - 1] == '$')) {
      quote = c == '`' ? c : ')';
      add(c);
    } else if (c == '"' || c == '\'') {
      quote = c;
      if (!word) word.emplace();
    } else if (std::string_view(";&|<>").contains(c)) {
      out.is_cut = true;
      if (c == '>' && word && is_digit_byte(word->empty() ? ' ' : word->front())) word.reset();
    } else if (!std::string_view(" \t\r\n").contains(c)) {
      add(c);
    } else if (word) {
      out.words.push_back(*std::exchange(word, std::nullopt));
    }
  }

  if (quote != 0) return {Code::kInvalid, "a quote of the command is never closed"};
  if (word) out.words.push_back(*std::move(word));
  return out;
}

}  // namespace steppe::compose
