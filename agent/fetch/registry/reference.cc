#include "agent/fetch/registry/reference.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"
#include "init/upgrade/sha256.h"

namespace steppe::registry {
namespace {

bool is_lower_or_digit(char c) { return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9'); }

bool consists_of(std::string_view text, std::string_view punctuation) {
  return !text.empty() &&
         std::ranges::all_of(text, [&](char c) { return is_lower_or_digit(c) || punctuation.contains(c); });
}

bool is_repository(std::string_view text) {
  return text.size() <= 255 && std::ranges::all_of(split(text, '/'), [](std::string_view part) {
           return consists_of(part, "._-") && is_lower_or_digit(part.front()) && is_lower_or_digit(part.back());
         });
}

}  // namespace

bool is_digest(std::string_view text) {
  return text.size() == 71 && text.starts_with("sha256:") &&
         text.find_first_not_of("0123456789abcdef", 7) == std::string_view::npos;
}

std::string digest_of(std::string_view bytes) { return "sha256:" + hex(upgrade::sha256(as_bytes(bytes))); }

std::string registry_host(std::string_view address) {
  if (const size_t scheme = address.find("://"); scheme != std::string_view::npos) address.remove_prefix(scheme + 3);
  std::string host = lower(address.substr(0, address.find('/')));
  if (host == "index.docker.io" || host == "registry-1.docker.io" || host == "registry.hub.docker.com")
    return "docker.io";
  return host;
}

Result<Reference> Reference::parse(std::string_view text) {
  if (text.size() > 512) return {Code::kInvalid, "the image's name is longer than 512 bytes"};
  const size_t at = text.find('@');
  // What stands before an @ that no digest follows may be a password.
  if (at != std::string_view::npos && !is_digest(text.substr(at + 1))) {
    return {Code::kInvalid, "the image's name has an @ without sha256: and 64 hex digits after it"};
  }
  const auto wrong = [whole = text](std::string_view why) {
    return Error(Code::kInvalid, std::format("image \"{}\": {}", to_utf8(whole), why));
  };
  Reference out;
  if (at != std::string_view::npos) out.digest = text.substr(at + 1);
  text = text.substr(0, at);
  for (const std::string_view scheme : {"docker://", "https://", "http://"}) {
    if (text.starts_with(scheme)) text.remove_prefix(scheme.size());
  }
  out.host = "docker.io";
  if (const size_t slash = text.find('/'); slash != std::string_view::npos) {
    const std::string_view first = text.substr(0, slash);
    if (first.contains('.') || first.contains(':') || first == "localhost") {
      out.host = registry_host(first);
      text.remove_prefix(slash + 1);
    }
  }
  if (!consists_of(out.host, ".-:[]")) return wrong("the registry's name is no host name");
  const size_t colon = text.find(':');
  out.repository = text.substr(0, colon);
  out.tag = colon == std::string_view::npos ? "latest" : text.substr(colon + 1);
  if (!consists_of(lower(out.tag), "._-") || out.tag.size() > 128 || out.tag[0] == '.' || out.tag[0] == '-') {
    return wrong("a tag is 1 to 128 letters, digits, '_', '.' and '-'");
  }
  if (out.host == "docker.io" && !out.repository.contains('/')) out.repository.insert(0, "library/");
  if (!is_repository(out.repository))
    return wrong("a repository's name is lower-case letters, digits, '_', '.', '-' and '/'");
  if (!out.digest.empty()) out.tag.clear();
  return out;
}

std::string Reference::text() const {
  return std::format("{}/{}{}{}", host, repository, digest.empty() ? ':' : '@', digest.empty() ? tag : digest);
}

}  // namespace steppe::registry
