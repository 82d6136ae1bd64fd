#include "agent/lib/content_names/content_names.h"

#include <algorithm>
#include <format>

#include "agent/lib/url/percent_encoding.h"
#include "init/base/text.h"

namespace steppe::content {
namespace {

constexpr std::string_view kAlgorithm = "sha256:";
constexpr std::string_view kArtifactScheme = "steppe://";

bool is_lower_or_digit(char c) { return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9'); }
bool is_word_character(char c) { return is_lower_or_digit(c) || (c >= 'A' && c <= 'Z') || c == '_'; }
bool is_plain_character(char c) { return is_word_character(c) || c == '.' || c == '-'; }

// Letters and digits, separated by ".", "_", "__" or any number of "-".
bool is_path_component(std::string_view text) {
  if (text.empty() || !is_lower_or_digit(text.front()) || !is_lower_or_digit(text.back())) return false;

  for (size_t at = 0; at < text.size();) {
    size_t end = at;
    while (!is_lower_or_digit(text[end])) ++end;
    const std::string_view separator = text.substr(at, end - at);
    const bool dashes = separator.find_first_not_of('-') == std::string_view::npos;
    if (!dashes && separator != "." && separator != "_" && separator != "__") return false;
    at = end + 1;
  }
  return true;
}

}  // namespace

bool is_digest(std::string_view text) {
  return text.size() == kAlgorithm.size() + 64 && text.starts_with(kAlgorithm) &&
         text.find_first_not_of("0123456789abcdef", kAlgorithm.size()) == std::string_view::npos;
}

std::string digits_of(std::string_view digest) { return std::string(digest.substr(kAlgorithm.size())); }

bool is_repository(std::string_view text) {
  return text.size() <= 255 && std::ranges::all_of(split(text, '/'), is_path_component);
}

bool is_tag(std::string_view text) {
  return !text.empty() && text.size() <= 128 && is_word_character(text.front()) &&
         std::ranges::all_of(text, is_plain_character);
}

std::string pushed_repository(std::string_view repository) { return std::format("{}/{}", kRegistryHost, repository); }

std::string store_directory(const std::string& data_directory) {
  return data_directory == "/state/agent" ? "/data/content" : data_directory + "/content";
}

std::string files_directory(const std::string& store_directory) { return store_directory + "/files"; }

bool is_artifact_source(std::string_view source) { return source.starts_with(kArtifactScheme); }

bool is_file_name(std::string_view text) {
  const auto is_allowed = [](unsigned char c) { return c >= ' ' && c != 0x7f && c != '/'; };
  return !text.empty() && text.size() <= 200 && text != "." && text != ".." && is_utf8(text) &&
         std::ranges::all_of(text, is_allowed);
}

Result<ArtifactName> ArtifactName::parse(std::string_view source) {
  const Error malformed(Code::kInvalid, "the source of an uploaded artifact is steppe://sha256:DIGEST/FILE");
  if (!is_artifact_source(source)) return malformed;

  const std::string_view rest = source.substr(0, source.find('?')).substr(kArtifactScheme.size());
  const size_t slash = rest.find('/');
  if (slash == std::string_view::npos || !is_digest(rest.substr(0, slash))) return malformed;

  const Result<std::string> file_name = percent_decode(rest.substr(slash + 1));
  if (!file_name.ok() || !is_file_name(*file_name)) return malformed;
  return ArtifactName{.digest = std::string(rest.substr(0, slash)), .file_name = *file_name};
}

std::string ArtifactName::escaped_file_name() const { return percent_encode(file_name, "-._"); }

std::string ArtifactName::text() const { return std::format("{}{}/{}", kArtifactScheme, digest, escaped_file_name()); }

bool is_local_path(std::string_view source) {
  if (source == "." || source == ".." || source.starts_with("./") || source.starts_with("../")) return true;

  // A first part with a dot and more behind it is a host, as in "github.com/owner/name".
  const size_t slash = source.find('/');
  const bool names_host = slash != std::string_view::npos && source.substr(0, slash).contains('.');
  return !source.empty() && slash != 0 && !names_host && source.find_first_of(":$") == std::string_view::npos;
}

}  // namespace steppe::content
