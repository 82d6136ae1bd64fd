#include "init/hcl/secret_values.h"

#include <algorithm>

#include "init/base/text.h"

namespace steppe::hcl {
namespace {

constexpr std::string_view kSecretKeyEndings[] = {"password", "passwd", "passphrase", "_pass",         "token",
                                                  "secret",   "_key",   "secret_id",  "access_key_id", "apikey"};
constexpr std::string_view kSecretKeys[] = {"key", "pass", "psk", "auth", "encrypt"};
constexpr std::string_view kKeyLetters = "abcdefghijklmnopqrstuvwxyz0123456789_";

bool is_variable_reference(std::string_view value) {
  if (value.starts_with("\"${")) value.remove_prefix(3);
  return value.starts_with("var.") || value.starts_with("local.") || value.starts_with("secret.");
}

size_t skip_letters(std::string_view line, size_t from, std::string_view letters) {
  return std::min(line.find_first_not_of(letters, from), line.size());
}

size_t url_credentials_start(std::string_view line) {
  const size_t scheme = line.find("://");
  if (scheme == std::string_view::npos) return line.size();

  const size_t start = scheme + 3;
  const std::string_view authority = line.substr(start, line.find_first_of("/\" ", start) - start);
  return authority.contains('@') && !authority.contains("@sha256:") ? start : line.size();
}

}  // namespace

bool names_secret(std::string_view name) {
  const std::string word = lower(name);
  return std::ranges::contains(kSecretKeys, word) ||
         std::ranges::any_of(kSecretKeyEndings, [&](std::string_view ending) { return word.ends_with(ending); });
}

size_t secret_start(std::string_view line) {
  const std::string small = lower(line);
  const size_t in_url = url_credentials_start(line);
  const size_t first_word = skip_letters(line, 0, " \t");

  for (size_t at = small.find_first_of(kKeyLetters); at < in_url;) {
    const size_t end = skip_letters(small, at, kKeyLetters);
    if (names_secret(line.substr(at, end - at))) {
      const size_t sign = skip_letters(line, skip_letters(line, end, "\""), " \t");
      const bool has_sign = sign < line.size() && (line[sign] == '=' || line[sign] == ':');
      const bool lacks_sign = !has_sign && at == first_word && !line.contains('{');
      const size_t value = skip_letters(line, has_sign ? sign + 1 : end, " \t");
      if ((has_sign || lacks_sign) && !is_variable_reference(line.substr(value))) return value;
    }
    at = small.find_first_of(kKeyLetters, end);
  }
  return in_url;
}

std::string without_secret(std::string_view detail, std::string_view secret) {
  constexpr std::string_view kNumber = "the number ";
  std::string out;
  for (std::string_view rest = detail; !rest.empty();) {
    const size_t close = rest.starts_with('"') ? rest.find('"', 1) : std::string_view::npos;
    if (close != std::string_view::npos) {
      const std::string_view quoted = rest.substr(1, close - 1);
      // The parser's advice quotes signs too, such as "=" or "${".
      const bool is_finding = lower(quoted).find_first_of(kKeyLetters) != std::string::npos || out.ends_with("ound ");
      out += is_finding && secret.contains(quoted) ? "\"***\"" : rest.substr(0, close + 1);
      rest.remove_prefix(close + 1);
    } else if (rest.starts_with(kNumber)) {
      out += "the number ***";
      rest.remove_prefix(skip_letters(rest, kNumber.size(), "0123456789.eE+-"));
    } else {
      out += rest.front();
      rest.remove_prefix(1);
    }
  }

  if (out != detail)
    out += R"( The value may be a secret, and is not shown. Put text in double quotes, and write ${ in it as $${.)";
  return out;
}

}  // namespace steppe::hcl
