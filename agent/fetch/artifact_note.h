#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "agent/fetch/http_get.h"

namespace steppe::client {

// Describes a complete download of an artifact. Pure.
struct ArtifactNote {
  std::string etag = {}, last_modified = {}, length = {}, encoding = {};  // as the answer's headers had them
  std::string sha256 = {};  // of the kept file; only for one that is kept by its ETag
  bool is_kept = false;     // the file is worth keeping
  std::optional<Error> fault = {};  // why its content is of no use

  static ArtifactNote of_answer(const HttpHeaders& headers);
  // Whether nothing in the headers shows that the source has changed.
  bool describes(const HttpHeaders& headers) const;

  std::string encode() const;  // lines of text, format version 1
  // kCorrupt for anything but a whole note.
  static Result<ArtifactNote> decode(std::string_view text);
};

}  // namespace steppe::client
