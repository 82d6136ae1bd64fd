#include "agent/fetch/artifact_sources.h"

#include <algorithm>
#include <format>

#include "agent/lib/url/percent_encoding.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

using SourceOptions = std::map<std::string, std::string>;

// Of git and S3, all of a query is options.
void move_query(std::string& source, SourceOptions& options) {
  const size_t mark = source.find('?');
  if (mark == std::string::npos) return;
  for (const std::string_view part : split(std::string_view(source).substr(mark + 1), '&')) {
    const size_t equals = std::min(part.find('='), part.size());
    if (!part.empty())
      options.try_emplace(std::string(part.substr(0, equals)),
                          percent_decode_leniently(part.substr(std::min(equals + 1, part.size()))));
  }
  source.resize(mark);
}

std::string take_option(SourceOptions& options, const char* key) {
  auto taken = options.extract(key);
  return taken ? std::move(taken.mapped()) : std::string();
}

Result<ArtifactSource> git_source(std::string source, SourceOptions& options) {
  move_query(source, options);
  if (source.starts_with("git@") || source.starts_with("ssh://") || options.contains("sshkey"))
    return {Code::kUnsupported, "artifact: git over SSH is not supported; use https://USER:TOKEN@host/..."};
  GitSource git{.own_protocol = source.starts_with("git://"), .ref = take_option(options, "ref")};
  if (git.own_protocol) source.replace(0, 3, "http");
  const bool short_form = !source.contains("://");
  if (short_form) source.insert(0, "https://");
  const size_t host = source.find("://") + 3;
  size_t inner = source.find("//", host);
  if (inner == std::string::npos && short_form && source.substr(host).starts_with("github.com/")) {
    const size_t repository = source.find('/', source.find('/', host) + 1);  // github.com/OWNER/REPOSITORY/DIRECTORY
    inner = repository == std::string::npos ? repository : source.find('/', repository + 1);
  }
  if (inner != std::string::npos) {
    git.directory = source.substr(std::min(source.find_first_not_of('/', inner), source.size()));
    source.resize(inner);
  }
  if (const std::string depth = take_option(options, "depth"); !depth.empty()) {
    STEPPE_TRY(git.depth, parse_uint(depth).wrap("artifact: depth"));
  }
  if (!source.starts_with("http://") && !source.starts_with("https://"))
    return {Code::kUnsupported, "artifact: git is supported over https, http and git://"};
  if (git.ref.starts_with('-') || git.ref.contains('\0'))
    return {Code::kInvalid, "artifact: ref is no branch, tag or commit"};
  if (!options.empty()) {
    return {Code::kUnsupported, std::format("artifact: option \"{}\" is not supported for git; known are ref and depth",
                                            options.begin()->first.substr(0, 40))};
  }
  return ArtifactSource{.url = std::move(source), .git = std::move(git)};
}

// "bucket.s3-eu-west-1.amazonaws.com", "s3.eu-west-1.amazonaws.com"; "" where the host names none.
std::string region_in_host(std::string_view host) {
  constexpr std::string_view kAmazon = ".amazonaws.com";
  if (!host.ends_with(kAmazon)) return {};
  host.remove_suffix(kAmazon.size());
  host.remove_prefix(host.rfind('.') + 1);
  if (host == "s3") return {};
  return std::string(host.starts_with("s3-") ? host.substr(3) : host);
}

Result<ArtifactSource> s3_source(std::string source, SourceOptions& options) {
  move_query(source, options);
  if (source.starts_with("s3://")) source.erase(0, 5);
  if (!source.contains("://")) source.insert(0, "https://");
  const size_t host = source.find("://") + 3, path = source.find('/', host);
  if (!source.starts_with("http") || path == std::string::npos || source.ends_with('/'))
    return {Code::kUnsupported, "artifact: an S3 source is the URL of one object, such as s3::https://HOST/BUCKET/KEY"};
  S3Source s3{take_option(options, "region"), take_option(options, "aws_access_key_id"),
              take_option(options, "aws_access_key_secret"), take_option(options, "aws_access_token")};
  if (s3.region.empty()) s3.region = region_in_host(source.substr(host, path - host));
  if (s3.region.empty()) s3.region = "us-east-1";
  if (s3.key_id.empty() != s3.secret.empty())
    return {Code::kInvalid, "artifact: aws_access_key_id and aws_access_key_secret go together"};
  if (std::ranges::any_of(s3.region + s3.key_id + s3.token, [](unsigned char c) { return c <= ' '; }))
    return {Code::kInvalid, "artifact: an option of S3 holds a space or a control character"};
  // The path is encoded as AWS signs it.
  std::string url = source.substr(0, path) + percent_encode(percent_decode_leniently(source.substr(path)), "-._~/");
  if (const std::string version = take_option(options, "version"); !version.empty())
    url += "?versionId=" + percent_encode(version);
  return ArtifactSource{.url = std::move(url), .s3 = std::move(s3)};
}

}  // namespace

Result<ArtifactSource> ArtifactSource::parse(std::string source, SourceOptions& options) {
  if (source.starts_with("git::")) return git_source(source.substr(5), options);
  if (source.starts_with("s3::")) return s3_source(source.substr(4), options);
  for (const char* start : {"git://", "git@", "github.com/", "gitlab.com/", "bitbucket.org/"}) {
    if (source.starts_with(start)) return git_source(std::move(source), options);
  }
  if (source.starts_with("s3://") || source.substr(0, source.find('/')).ends_with(".amazonaws.com"))
    return s3_source(std::move(source), options);
  return ArtifactSource{std::move(source)};
}

}  // namespace steppe::client
