#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <re2/re2.h>

#include <algorithm>

#include "agent/jobspec/template_library/typed.h"
#include "agent/lib/gotemplate/runes.h"
#include "init/base/bytes.h"
#include "init/base/text.h"

namespace steppe::gotemplate {
namespace {

std::string upper(std::string text) {
  std::ranges::transform(text, text.begin(),
                         [](char c) { return c >= 'a' && c <= 'z' ? static_cast<char>(c - 32) : c; });
  return text;
}

// The first letter of each word large, the others as they are.
std::string title(std::string text) {
  bool begins = true;
  for (char& c : text) {
    const bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '\'' ||
                        c == '_' || static_cast<unsigned char>(c) >= 0x80;
    if (begins && c >= 'a' && c <= 'z') c = static_cast<char>(c - 32);
    begins = !letter;
  }
  return text;
}

std::string url_safe(std::string text, bool to_url) {
  for (char& c : text) {
    if (to_url) c = c == '+' ? '-' : c == '/' ? '_' : c;
    else c = c == '-' ? '+' : c == '_' ? '/' : c;
  }
  return text;
}

// Go's decoder skips line breaks, and the `base64` program writes them.
Result<std::string> decode_base64(std::string text) {
  std::erase_if(text, [](char c) { return c == '\n' || c == '\r'; });
  return unbase64(text);
}

Result<std::string> indent(int64_t spaces, const std::string& text) {
  if (spaces < 0 || spaces > 10'000) return {Code::kInvalid, "indent takes 0 to 10000 spaces"};
  std::string out;
  bool begins = true;
  for (const char c : text) {
    if (begins && c != '\n') out.append(static_cast<size_t>(spaces), ' ');
    out += c;
    begins = c == '\n';
    if (out.size() > (64u << 20)) return {Code::kExhausted, "what is indented grows past 64 MiB"};
  }
  return out;
}

Map split_to_map(const std::string& between, const std::string& within, const std::string& text) {
  Map out;
  out.zero = Value("");
  for (const std::string& part : split_text(trim(text), between)) {
    const size_t at = part.find(within);
    if (at != part.npos) out.entries[part.substr(0, at)] = Value(part.substr(at + within.size()));
  }
  return out;
}

std::string hmac_hex(std::string message, std::string key) {
  unsigned char out[EVP_MAX_MD_SIZE];
  unsigned size = 0;
  HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), reinterpret_cast<const unsigned char*>(message.data()),
       message.size(), out, &size);
  return hex(std::as_bytes(std::span(out, size)));
}

Result<std::unique_ptr<RE2>> compile(const std::string& pattern) {
  RE2::Options quiet(RE2::Quiet);
  auto out = std::make_unique<RE2>(pattern, quiet);
  if (!out->ok())
    return Error(Code::kInvalid,
                 std::format("{} is no regular expression: {}", quote_text(pattern, Quote::kRaw), out->error()));
  return out;
}

// What $1, ${name} and $$ of a replacement stand for (regexp.Expand of Go): the longest name is taken.
void expand(const RE2& expression, std::string_view replacement, const std::vector<std::string_view>& groups,
            std::string& out) {
  const auto is_name = [](char c) {
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
  };
  while (!replacement.empty()) {
    const size_t dollar = std::min(replacement.find('$'), replacement.size());
    out += replacement.substr(0, dollar);
    replacement.remove_prefix(dollar);
    if (replacement.empty()) return;
    replacement.remove_prefix(1);
    if (replacement.starts_with('$')) {
      out += '$';
      replacement.remove_prefix(1);
      continue;
    }
    const bool braces = replacement.starts_with('{');
    const std::string_view rest = replacement.substr(braces ? 1 : 0);
    const auto length = static_cast<size_t>(std::ranges::find_if_not(rest, is_name) - rest.begin());
    const std::string name(rest.substr(0, length));
    if (name.empty() || (braces && !rest.substr(length).starts_with('}'))) {
      out += '$';
      continue;
    }
    replacement.remove_prefix(length + (braces ? 2 : 0));
    const auto number = parse_uint(name);
    const auto named = expression.NamedCapturingGroups().find(name);
    const size_t group = number.ok()                                        ? static_cast<size_t>(*number)
                         : named != expression.NamedCapturingGroups().end() ? static_cast<size_t>(named->second)
                                                                            : groups.size();
    if (group < groups.size()) out += groups[group];
  }
}

}  // namespace

std::vector<std::string> split_text(std::string_view text, std::string_view separator) {
  std::vector<std::string> out;
  if (separator.empty()) {
    while (!text.empty()) {
      const std::string_view before = text;
      take_rune(text);
      out.emplace_back(before.substr(0, before.size() - text.size()));
    }
    return out;
  }
  for (size_t at; (at = text.find(separator)) != text.npos; text.remove_prefix(at + separator.size()))
    out.emplace_back(text.substr(0, at));
  out.emplace_back(text);
  return out;
}

std::string replace_all(const std::string& text, std::string_view from, std::string_view to) {
  if (from.empty()) {  // before each character, and at the end
    std::string out(to);
    for (const std::string& rune : split_text(text, "")) out += rune + std::string(to);
    return out;
  }
  std::string out;
  std::string_view rest = text;
  for (size_t at; (at = rest.find(from)) != rest.npos; rest.remove_prefix(at + from.size())) {
    out += rest.substr(0, at);
    out += to;
  }
  return out + std::string(rest);
}

std::string trim_set(std::string_view text, std::string_view set) {
  const size_t first = std::min(text.find_first_not_of(set), text.size());
  text.remove_prefix(first);
  return std::string(text.substr(0, text.find_last_not_of(set) + 1));
}

Result<Value> regex_replace(const std::string& pattern, const std::string& replacement, std::string text) {
  STEPPE_TRY(const std::unique_ptr<RE2> expression, compile(pattern));
  std::vector<std::string_view> groups(static_cast<size_t>(expression->NumberOfCapturingGroups()) + 1);
  std::string out;
  size_t at = 0;
  for (size_t from = 0; from <= text.size();) {
    std::vector<re2::StringPiece> found(groups.size());
    if (!expression->Match(text, from, text.size(), RE2::UNANCHORED, found.data(), static_cast<int>(found.size())))
      break;
    std::ranges::transform(found, groups.begin(),
                           [](const re2::StringPiece& piece) { return std::string_view(piece.data(), piece.size()); });
    const auto begin = static_cast<size_t>(found[0].data() - text.data()), end = begin + found[0].size();
    out += text.substr(at, begin - at);
    // An empty match right behind another one does not count.
    if (end > begin || begin > at || at == 0) expand(*expression, replacement, groups, out);
    at = end;
    from = end > begin ? end : end + 1;
    if (out.size() > (64u << 20)) return Error(Code::kExhausted, "what is replaced grows past 64 MiB");
  }
  return Value(out + text.substr(std::min(at, text.size())));
}

Result<std::vector<std::string_view>> regex_matches(const std::string& pattern, std::string_view text, int64_t most) {
  STEPPE_TRY(const std::unique_ptr<RE2> expression, compile(pattern));
  std::vector<std::string_view> all;
  for (size_t from = 0; from <= text.size() && (most < 0 || std::cmp_less(all.size(), most));) {
    re2::StringPiece found;
    if (!expression->Match({text.data(), text.size()}, from, text.size(), RE2::UNANCHORED, &found, 1)) break;
    const auto begin = static_cast<size_t>(found.data() - text.data());
    const bool behind_last = !all.empty() && all.back().data() + all.back().size() == found.data();
    if (!found.empty() || !behind_last) all.push_back(text.substr(begin, found.size()));
    from = begin + std::max<size_t>(found.size(), 1);
  }
  return all;
}

Result<bool> regex_match(const std::string& pattern, const std::string& text) {
  STEPPE_TRY(const std::unique_ptr<RE2> expression, compile(pattern));
  return RE2::PartialMatch(text, *expression);
}

std::string hash_hex(const char* kind, std::string_view text) {
  unsigned char out[EVP_MAX_MD_SIZE];
  unsigned size = 0;
  const EVP_MD* digest = EVP_get_digestbyname(kind);
  if (digest == nullptr || EVP_Digest(text.data(), text.size(), out, &size, digest, nullptr) != 1) return "";
  return hex(std::as_bytes(std::span(out, size)));
}

void add_text_functions(Functions& out) {
  out["toLower"] = typed(+[](const std::string& text) { return lower(text); });
  out["toUpper"] = typed(+upper);
  out["toTitle"] = typed(+title);
  out["trimSpace"] = typed(+[](const std::string& text) { return std::string(trim(text)); });
  out["trim"] = typed(+[](const std::string& set, const std::string& text) { return trim_set(text, set); });
  out["trimPrefix"] = typed(+[](const std::string& prefix, const std::string& text) {
    return text.starts_with(prefix) ? text.substr(prefix.size()) : text;
  });
  out["trimSuffix"] = typed(+[](const std::string& suffix, const std::string& text) {
    return text.ends_with(suffix) ? text.substr(0, text.size() - suffix.size()) : text;
  });
  out["replaceAll"] = typed(+[](const std::string& from, const std::string& to, const std::string& text) {
    return replace_all(text, from, to);
  });
  out["regexReplaceAll"] = typed(+regex_replace);
  out["regexMatch"] = typed(+regex_match);
  out["indent"] = typed(+indent);
  out["join"] = typed(+[](const std::string& separator, const Texts& texts) { return join(texts, separator); });
  out["split"] = typed(+[](const std::string& separator, const std::string& text) {
    const std::string_view inside = trim(text);
    return inside.empty() ? Value(List()) : text_list(split_text(inside, separator));
  });
  out["splitToMap"] = typed(+split_to_map);
  out["base64Encode"] = typed(+[](const std::string& text) { return base64(as_bytes(text)); });
  out["base64Decode"] = typed(+decode_base64);
  out["base64URLEncode"] = typed(+[](const std::string& text) { return url_safe(base64(as_bytes(text)), true); });
  out["base64URLDecode"] = typed(+[](std::string text) { return decode_base64(url_safe(std::move(text), false)); });
  out["sha256Hex"] = typed(+[](const std::string& text) { return hash_hex("SHA256", text); });
  out["md5sum"] = typed(+[](const std::string& text) { return hash_hex("MD5", text); });
  out["hmacSHA256Hex"] = typed(+hmac_hex);
}

}  // namespace steppe::gotemplate
