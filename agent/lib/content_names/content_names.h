#pragma once

#include <string>
#include <string_view>

#include "init/base/bytes.h"
#include "init/base/result.h"

// The names of content. None of them holds a server's address or a namespace: a job gets its own namespace's. Pure.
namespace steppe::content {

// A pushed image is "steppe.internal/app:1". The public DNS delegates .internal to nobody.
inline constexpr std::string_view kRegistryHost = "steppe.internal";

inline constexpr Bytes kMaxFile = Bytes::gib(20);
inline constexpr Bytes kMaxManifest = Bytes::mib(4);
inline constexpr Bytes kMaxManifestInCommit = Bytes::mib(2);  // A larger one is sent as an upload.
inline constexpr uint64_t kMaxFilesInFolder = 200'000;
inline constexpr size_t kPieceBytes = 1 << 20;  // of an upload or a download

// Whether it is "sha256:" and 64 hexadecimal digits in lower case.
bool is_digest(std::string_view text);
// Returns those digits. Requires is_digest().
std::string digits_of(std::string_view digest);
// These follow the grammar of the OCI distribution specification.
bool is_repository(std::string_view text);
bool is_tag(std::string_view text);
// Returns "steppe.internal/REPOSITORY".
std::string pushed_repository(std::string_view repository);

// Returns where a server keeps content. A machine's data directory is on its small state partition.
std::string store_directory(const std::string& data_directory);
// Returns the folder in it that has the files, each named by the digits of its digest.
std::string files_directory(const std::string& store_directory);

// The source of an uploaded artifact is "steppe://sha256:DIGITS/FILE".
struct ArtifactName {
  std::string digest, file_name;

  // Ignores a query.
  static Result<ArtifactName> parse(std::string_view source);
  std::string escaped_file_name() const;
  std::string text() const;
  friend bool operator==(const ArtifactName&, const ArtifactName&) = default;
};
bool is_artifact_source(std::string_view source);
bool is_file_name(std::string_view text);

// `job run` constrains a task by this attribute if its command is an uploaded program.
inline constexpr std::string_view kArchitectureAttribute = "${attr.cpu.arch}";

// Whether an artifact's source is a relative path, which only the machine that has the job file can read.
bool is_local_path(std::string_view source);

}  // namespace steppe::content
