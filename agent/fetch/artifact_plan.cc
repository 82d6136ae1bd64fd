#include "agent/fetch/artifact_plan.h"

#include <algorithm>
#include <format>

#include "agent/lib/content_names/content_names.h"
#include "agent/lib/url/percent_encoding.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

using archive::Compression;

Error invalid(std::string why) { return Error(Code::kInvalid, "artifact: " + std::move(why)); }

bool printable(std::string_view text) {
  return std::ranges::all_of(text, [](unsigned char c) { return c > 0x20 && c != 0x7f; });
}

struct Suffix {
  std::string_view text;
  ArchiveKind kind;
  Compression compression;
};
constexpr Suffix kSuffixes[] = {
    {".tar.gz", ArchiveKind::kTar, Compression::kGzip},  {".tgz", ArchiveKind::kTar, Compression::kGzip},
    {".tar.zst", ArchiveKind::kTar, Compression::kZstd}, {".tzst", ArchiveKind::kTar, Compression::kZstd},
    {".tar.xz", ArchiveKind::kTar, Compression::kXz},    {".txz", ArchiveKind::kTar, Compression::kXz},
    {".tar", ArchiveKind::kTar, Compression::kNone},     {".zip", ArchiveKind::kZip, Compression::kNone},
    {".gz", ArchiveKind::kSingle, Compression::kGzip},   {".zst", ArchiveKind::kSingle, Compression::kZstd},
    {".xz", ArchiveKind::kSingle, Compression::kXz},     {".tar.bz2", ArchiveKind::kTar, Compression::kBzip2},
    {".tbz2", ArchiveKind::kTar, Compression::kBzip2},   {".bz2", ArchiveKind::kSingle, Compression::kBzip2},
};

const Suffix* find_suffix(std::string_view name) {
  for (const Suffix& suffix : kSuffixes) {
    if (name.ends_with(suffix.text) && name.size() > suffix.text.size()) return &suffix;
  }
  return nullptr;
}

Result<> read_checksum(std::string_view text, ArtifactPlan& out) {
  struct Kind {
    std::string_view name;
    size_t digits;
  };
  constexpr Kind kKinds[] = {{"md5", 32}, {"sha1", 40}, {"sha256", 64}, {"sha512", 128}};
  size_t colon = text.find(':');
  std::string_view type = colon == text.npos ? "" : text.substr(0, colon);
  std::string digits = lower(colon == text.npos ? text : text.substr(colon + 1));
  if (type == "file") return Error(Code::kUnsupported, "artifact: checksum files (checksum = \"file:...\") are not supported; give the checksum itself");
  for (const Kind& kind : kKinds) {
    if (!type.empty() ? kind.name != type : kind.digits != digits.size()) continue;
    if (digits.size() != kind.digits || !unhex(digits).ok()) {
      return invalid(std::format("checksum \"{}\": {} needs {} hexadecimal digits", text, kind.name, kind.digits));
    }
    out.checksum_type = kind.name;
    out.checksum = digits;
    return {};
  }
  return invalid(std::format("checksum \"{}\": expected md5, sha1, sha256 or sha512, as in sha256:<digits>", text));
}

// Of a path's last part; what is no file name is replaced.
std::string file_name_of(std::string_view target) {
  target = target.substr(0, target.find_first_of("?#"));
  while (target.ends_with('/')) target.remove_suffix(1);
  std::string out = percent_decode_leniently(target.substr(target.rfind('/') == target.npos ? 0 : target.rfind('/') + 1));
  bool odd = out.empty() || out == "." || out == ".." || out.size() > 200 || out.find('/') != out.npos || out.find('\0') != out.npos;
  return odd ? "artifact" : out;
}

// Takes `checksum` and `archive` out of the URL's query: they are for us.
std::string take_query_options(std::string source, std::map<std::string, std::string>& options) {
  size_t mark = source.find('?');
  if (mark == source.npos) return source;
  std::string query = source.substr(mark + 1), kept;
  source.resize(mark);
  for (std::string_view part : split(query, '&')) {
    size_t equals = part.find('=');
    std::string key(part.substr(0, equals));
    if ((key == "checksum" || key == "archive" || key == "filename") && equals != part.npos) {
      options.try_emplace(key, part.substr(equals + 1));
    } else if (!part.empty()) {
      kept += (kept.empty() ? "" : "&") + std::string(part);
    }
  }
  return kept.empty() ? source : source + "?" + kept;
}

Result<> choose_archive(const std::string& wanted, std::string_view name, ArtifactPlan& out) {
  if (wanted == "false" || wanted == "0") return {};
  std::string as = wanted.empty() ? std::string(name) : "x." + wanted;
  const Suffix* suffix = find_suffix(as);
  if (suffix == nullptr) {
    if (!wanted.empty()) return invalid(std::format("archive = \"{}\": expected tar, tar.gz, tar.zst, tar.xz, tar.bz2, zip, gz, zst, xz, bz2 or false", wanted));
    return {};
  }
  out.archive = suffix->kind;
  out.compression = suffix->compression;
  if (suffix->kind == ArchiveKind::kSingle && wanted.empty()) out.file_name.resize(out.file_name.size() - suffix->text.size());
  return {};
}

// A URL or a local path.
Result<Url> source_url(std::string_view source) {
  constexpr std::string_view kKnown = "only http, https, git, s3 and file are supported";
  STEPPE_TRY_VOID(check_url_characters(source).wrap("artifact: source"));
  if (const size_t forced = source.find("::"); forced < 12 && source.find("://") > forced)
    return Error(Code::kUnsupported, std::format("artifact: source \"{}::...\": {}", source.substr(0, forced), kKnown));

  if (source.starts_with('/')) return Url{.scheme = "file", .target = std::string(source)};
  if (scheme_of(source) == "file") {
    source.remove_prefix(std::string_view("file://").size());
    if (!source.starts_with('/')) return invalid("file:// needs an absolute path");
    return Url{.scheme = "file", .target = std::string(source.substr(0, source.find('?')))};
  }

  Result<Url> url = Url::parse(source);
  if (url.ok() || url.error().code() != Code::kUnsupported) return std::move(url).wrap("artifact: source");
  return Error(Code::kUnsupported, std::format("artifact: source: {}; {}", url.error().message(), kKnown));
}

}  // namespace

Result<ArtifactPlan> ArtifactPlan::make(const ArtifactFetcher::Request& request) {
  std::map<std::string, std::string> options = request.options;
  STEPPE_TRY(const ArtifactSource written, ArtifactSource::parse(request.source, options));
  std::string source = take_query_options(written.url, options);
  ArtifactPlan out;
  out.git = written.git;
  out.s3 = written.s3;
  if (out.git && request.mode == "file") return invalid("a git repository is a directory: leave mode out");
  if (content::is_artifact_source(source)) {
    STEPPE_TRY(const content::ArtifactName name, content::ArtifactName::parse(source));
    out.content = name.digest;
    source = "file:///" + name.escaped_file_name();
  }
  STEPPE_TRY(out.url, source_url(source));
  size_t scheme = source.find("://");
  if (source.find("//", scheme == source.npos ? 0 : scheme + 3) < source.find('?')) {
    return Error(Code::kUnsupported, "artifact: subdirectories of an archive (source with //) are not supported");
  }
  out.file_name = options.contains("filename") ? file_name_of(options["filename"]) : file_name_of(out.url.target);
  if (options.contains("checksum")) STEPPE_TRY_VOID(read_checksum(options["checksum"], out));
  for (const auto& [key, value] : options) {
    if (key != "checksum" && key != "archive" && key != "filename") {
      return Error(Code::kUnsupported, std::format("artifact: option \"{}\" is not supported; known are checksum, archive and filename", key.substr(0, 40)));
    }
  }
  if (request.mode != "any" && request.mode != "file" && request.mode != "dir") {
    return invalid(std::format("mode \"{}\": expected any, file or dir", request.mode.substr(0, 40)));
  }
  std::string wanted = options.contains("archive") ? options["archive"] : "";
  STEPPE_TRY_VOID(choose_archive(wanted, out.file_name, out));
  STEPPE_TRY(std::string destination, archive::clean_entry_name(request.destination.starts_with('/') ? std::string_view(request.destination).substr(1) : request.destination).wrap("artifact destination"));
  if (request.mode == "file") {
    out.one_file = out.archive == ArchiveKind::kTar || out.archive == ArchiveKind::kZip;
    size_t slash = destination.rfind('/');
    if (destination.empty()) return invalid("mode \"file\" needs a destination that names the file");
    out.file_name = slash == destination.npos ? destination : destination.substr(slash + 1);
    destination = slash == destination.npos ? "" : destination.substr(0, slash);
  }
  out.directory = destination;
  for (const auto& [key, value] : request.headers) {
    if (!printable(key) || value.find_first_of("\r\n") != value.npos) return invalid("a header holds a control character");
    out.headers[key] = value;
  }
  out.insecure = request.insecure;
  return out;
}

bool may_stay_on_disk(const ArtifactFetcher::Request& request) {
  const Result<ArtifactPlan> plan = ArtifactPlan::make(request);
  if (!plan.ok()) return true;  // The fetch says what is wrong.
  return (plan->url.scheme != "file" || !plan->content.empty()) && !(plan->directory + "/").starts_with("secrets/");
}

}  // namespace steppe::client
