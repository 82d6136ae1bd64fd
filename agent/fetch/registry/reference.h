#pragma once

#include <string>
#include <string_view>

#include "init/base/result.h"

namespace steppe::registry {

// An image's name, completed by Docker Hub's rules: "redis" is docker.io/library/redis:latest.
struct Reference {
  std::string host, repository;
  std::string tag;     // empty when there is a digest, which wins
  std::string digest;  // "sha256:..."

  // At most 512 bytes. "docker://", "https://" and "http://" in front are dropped. kInvalid says what is wrong.
  static Result<Reference> parse(std::string_view text);
  std::string text() const;
  friend bool operator==(const Reference&, const Reference&) = default;
};

// "sha256:" and 64 lower-case hex digits.
bool is_digest(std::string_view text);
std::string digest_of(std::string_view bytes);
// The host of a registry as credentials name it: "https://index.docker.io/v1/" is "docker.io".
std::string registry_host(std::string_view address);

}  // namespace steppe::registry
