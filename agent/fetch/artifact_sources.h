#pragma once

#include <map>
#include <optional>
#include <string>

#include "init/base/result.h"

namespace steppe::client {

struct GitSource {
  bool own_protocol = false;  // git://, which the URL has as http://
  std::string ref = {}, directory = {};  // "": the default branch; all of the repository
  uint64_t depth = 0;  // 0: all of its history
};

struct S3Source {
  std::string region, key_id, secret, token;  // without a key, the agent's environment may have one
};

// A source in go-getter's notation, as the URL to ask and how to ask it. Pure.
struct ArtifactSource {
  std::string url;
  std::optional<GitSource> git = {};
  std::optional<S3Source> s3 = {};

  // Takes the options of git and S3 out of the source's query and out of `options`. Any other source stays as it is.
  static Result<ArtifactSource> parse(std::string source, std::map<std::string, std::string>& options);
};

}  // namespace steppe::client
