#include "agent/volumes/restic/repository.h"

#include <algorithm>
#include <format>

#include "agent/lib/cipher/cipher.h"
#include "init/base/text.h"
#include "init/upgrade/sha256.h"

namespace steppe::restic {
namespace {

constexpr std::string_view kSecretPrefix = "steppe-backup-";
constexpr size_t kMaxPlainName = 160;

bool is_plain_character(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' || c == '_';
}

// `plain` is used if it has only plain characters and this many dots. `whole` is all that it must tell apart.
std::string path_segment(std::string plain, ptrdiff_t dots, std::string_view whole) {
  const bool has_those_dots = std::ranges::count(plain, '.') == dots;
  const auto is_allowed = [&](char c) { return is_plain_character(c) || (c == '.' && has_those_dots); };
  if (has_those_dots && !plain.empty() && plain.size() <= kMaxPlainName && std::ranges::all_of(plain, is_allowed))
    return plain;

  // One more dot than any plain segment has.
  std::ranges::replace_if(plain, std::not_fn(is_allowed), '_');
  plain.resize(std::min(plain.size(), kMaxPlainName));
  const ptrdiff_t missing = dots + 1 - std::ranges::count(plain, '.');
  return plain + std::string(static_cast<size_t>(missing), '.') + hex(upgrade::sha256(as_bytes(whole))).substr(0, 32);
}

}  // namespace

std::string home_repository(std::string_view space, std::string_view job, std::string_view instance) {
  std::string plain(instance);
  const size_t bracket = plain.rfind('[');
  const bool is_regular = instance.starts_with(std::string(job) + ".") && !job.contains('.') && plain.ends_with(']') &&
                          bracket != std::string::npos;
  if (is_regular) {
    plain[bracket] = '.';
    plain.pop_back();
  } else {
    plain += '?';
  }
  return std::format("homes/{}/{}", path_segment(std::string(space), 0, space),
                     path_segment(plain, 2, std::format("{}{}{}", job, '\0', instance)));
}

std::string volume_repository(std::string_view space, std::string_view home) {
  std::string plain(home);
  if (const size_t at = plain.rfind('@'); at != std::string::npos) plain[at] = '.';
  return std::format("homes/{}/volumes/{}", path_segment(std::string(space), 0, space), path_segment(plain, 1, home));
}

std::string repository_beside_dumps(std::string_view own) {
  const size_t slash = own.rfind('/');
  return std::format("{}/files{}", own.substr(0, slash), own.substr(slash));
}

Secret new_secret(Rng& rng) {
  return Secret(std::string(kSecretPrefix) + hex(as_bytes(cipher::random_key(rng).reveal())));
}

Result<Secret> parse_secret(std::string_view text) {
  text = trim(text);
  if (!text.starts_with(kSecretPrefix) || !is_object_id(text.substr(kSecretPrefix.size()))) {
    return {Code::kInvalid,
            std::format("the secret must be as `steppe backup setup` printed it: {} and 64 digits", kSecretPrefix)};
  }
  return Secret(std::string(text));
}

Result<Secret> password_of(const Secret& secret, std::string_view repository) {
  STEPPE_TRY(const Secret key, cipher::derive(secret, Secret(std::string(repository))));
  return Secret(hex(as_bytes(key.reveal())));
}

bool is_object_id(std::string_view text) {
  return text.size() == 64 && text.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

}  // namespace steppe::restic
