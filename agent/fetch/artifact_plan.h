#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "agent/fetch/archive.h"
#include "agent/fetch/artifact_sources.h"
#include "agent/fetch/fetcher.h"
#include "agent/lib/url/url.h"
#include "init/base/result.h"

namespace steppe::client {

enum class ArchiveKind : uint8_t { kNone, kTar, kZip, kSingle };  // kSingle: one compressed file

// What an artifact block asks for, checked. Pure.
struct ArtifactPlan {
  Url url;  // http or https; or "file", with a path as its target
  std::string checksum_type, checksum;  // "sha256" and lower-case hex; empty: none asked
  ArchiveKind archive = ArchiveKind::kNone;
  archive::Compression compression = archive::Compression::kNone;
  std::string directory;  // where things go, relative to the task directory; "" is itself
  std::string file_name;  // of a file that is not unpacked, or of the one in the archive
  bool one_file = false;  // the archive holds one file, and that is the artifact
  std::map<std::string, std::string> headers;
  bool insecure = false;
  std::optional<GitSource> git;
  std::optional<S3Source> s3;
  std::string content;  // the digest of a source that the cluster holds; `url` then has only the file's name

  bool has_strong_checksum() const { return checksum_type == "sha256" || checksum_type == "sha512"; }
  bool is_one_file() const { return one_file || archive == ArchiveKind::kNone || archive == ArchiveKind::kSingle; }
  // Whether the file's own name says that it is compressed by gzip.
  bool names_gzip() const { return url.path().ends_with(".gz") || url.path().ends_with(".tgz"); }
  static Result<ArtifactPlan> make(const ArtifactFetcher::Request& request);
};

}  // namespace steppe::client
