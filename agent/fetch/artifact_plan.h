#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "agent/fetch/archive.h"
#include "agent/fetch/artifact_sources.h"
#include "agent/fetch/fetcher.h"
#include "init/base/result.h"

namespace steppe::client {

struct Url {
  std::string scheme;  // "http", "https", "file"
  std::string host;
  uint16_t port = 0;
  std::string target;  // "/path?query" for http(s), the path for file
  std::string authorization;  // "Basic ..." from user:password@, never shown

  // kInvalid with the reason; the text shown holds neither user information nor the query.
  static Result<Url> parse(std::string_view text);
  // Of a redirect's Location against the URL that answered.
  Result<Url> resolve(std::string_view location) const;
  std::string shown() const;
  // Whether the file's own name says that it is compressed by gzip.
  bool names_gzip() const;
  bool same_origin(const Url& other) const { return scheme == other.scheme && host == other.host && port == other.port; }
};

enum class ArchiveKind : uint8_t { kNone, kTar, kZip, kSingle };  // kSingle: one compressed file

// What an artifact block asks for, checked. Pure.
struct ArtifactPlan {
  Url url;
  std::string checksum_type, checksum;  // "sha256" and lower-case hex; empty: none asked
  ArchiveKind archive = ArchiveKind::kNone;
  Compression compression = Compression::kNone;
  std::string directory;  // where things go, relative to the task directory; "" is itself
  std::string file_name;  // of a file that is not unpacked, or of the one in the archive
  bool one_file = false;  // the archive holds one file, and that is the artifact
  std::map<std::string, std::string> headers;
  bool insecure = false;
  std::optional<GitSource> git;
  std::optional<S3Source> s3;
  std::string content;  // the digest of a source that the cluster holds; `url` then has only the file's name

  bool has_strong_checksum() const { return checksum_type == "sha256" || checksum_type == "sha512"; }
  static Result<ArtifactPlan> make(const ArtifactFetcher::Request& request);
};

}  // namespace steppe::client
