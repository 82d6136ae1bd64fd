#include "agent/server/snapshots/s3_store.h"

#include <format>

#include "agent/fetch/s3_signature.h"
#include "init/base/text.h"
#include "init/upgrade/sha256.h"

namespace steppe::server {
namespace {

constexpr size_t kLongestS3Reason = 200;
constexpr Bytes kLargestAmazonPut = Bytes::gib(5);

// The text behind each `tag`. Entities stay as they are: the names that matter here have none.
std::vector<std::string_view> texts_behind(std::string_view xml, std::string_view tag) {
  std::vector<std::string_view> out;
  for (size_t at = xml.find(tag); at != std::string_view::npos; at = xml.find(tag)) {
    xml.remove_prefix(at + tag.size());
    out.push_back(xml.substr(0, xml.find('<')));
  }
  return out;
}

// A refusal is not kDenied or kNotFound, which the API's caller would take to be about its own token or job.
Code s3_failure_code(int status, std::string_view body) {
  if (status == 507 || body.contains("QuotaExceeded</Code>")) return Code::kExhausted;

  const bool is_busy = status == 408 || status == 429 || (status >= 500 && status != 501) ||
                       body.contains("<Code>RequestTimeout<") || body.contains("<Code>OperationAborted<");
  const bool proxy_lacks_store = status == 404 && !body.contains("<Code>");
  return is_busy || proxy_lacks_store ? Code::kUnavailable : Code::kInvalid;
}

// The HTTP parser calls an answer invalid that a dying server has cut short.
Result<http::Response> s3_answer(Result<http::Response> response) {
  if (response.ok() || response.error().code() != Code::kInvalid) return response;
  return Error(Code::kUnavailable, response.error().message());
}

Result<std::string> s3_body(Result<http::Response> response) {
  if (!response.ok()) return s3_answer(std::move(response)).error();
  if (response->status / 100 == 2) return std::move(response->body);

  std::string message = std::format("the S3 server answered {}", response->status);
  for (const char* tag : {"<Code>", "<Message>"}) {
    if (const auto texts = texts_behind(response->body, tag); !texts.empty())
      message += ": " + to_utf8(texts[0].substr(0, kLongestS3Reason));
  }
  return Error(s3_failure_code(response->status, response->body), message);
}

io::Task<Result<>> add_to_sum(upgrade::Sha256* sum, std::string_view piece) {
  sum->add(as_bytes(piece));
  co_return Result<>();
}

class S3Store final : public SnapshotStore {
 public:
  struct Place {
    Url endpoint;
    client::S3Source key;
    std::string bucket;  // its path, below that of the endpoint
    std::string prefix;  // is empty or ends with a slash
    std::shared_ptr<providers::KeptConnections> connections;
  };

  S3Store(const Clock& clock, providers::HttpPeer peer, Place place, io::Deadline deadline)
      : clock_(clock), peer_(std::move(peer)), place_(std::move(place)), deadline_(std::move(deadline)) {}

  bool wants_md5() const override { return true; }

  io::Task<Result<>> put(File file, http::BodySource content) override {
    if (file.size > kLargestAmazonPut.count && place_.endpoint.host.ends_with(".amazonaws.com"))
      co_return Error(Code::kExhausted,
                      "the snapshot is above Amazon's 5 GiB for one upload: use a directory as the target");

    // A bucket with Object Lock demands a checksum beside the signed digest.
    std::map<std::string, std::string> headers;
    if (!file.md5.empty()) headers["Content-MD5"] = file.md5;
    http::Request request = signed_request({"PUT", file.sha256}, path_of(file.name), std::move(headers));
    STEPPE_CO_TRY_VOID(s3_body(co_await peer_.upload(std::move(request), file.size, std::move(content), deadline_)));
    co_return Result<>();
  }

  io::Task<Result<std::string>> read_back(std::string name) override {
    upgrade::Sha256 sum;
    const http::BodySink sink = std::bind_front(add_to_sum, &sum);
    STEPPE_CO_TRY_VOID(s3_body(co_await peer_.call(signed_request({}, path_of(name)), deadline_, sink)));
    STEPPE_CO_TRY(const upgrade::Digest digest, sum.finish());
    co_return hex(digest);
  }

  io::Task<Result<std::vector<std::string>>> list(std::string prefix) override {
    STEPPE_CO_TRY(const std::vector<File> files, co_await files_with(prefix));
    std::vector<std::string> names;
    for (const File& file : files) {
      if (file.name.starts_with(prefix)) names.push_back(file.name);
    }
    co_return names;
  }

  io::Task<Result<std::vector<File>>> files_below(std::string directory) override {
    return files_with(directory + "/");
  }

  io::Task<Result<std::vector<std::string>>> directories_in(std::string directory) override {
    std::vector<std::string> names;
    const auto take = [&](std::string_view xml) {
      for (size_t at = xml.find("<CommonPrefixes>"); at != std::string_view::npos; at = xml.find("<CommonPrefixes>")) {
        xml.remove_prefix(at + 1);
        for (std::string_view path : texts_behind(xml.substr(0, xml.find("</CommonPrefixes>")), "<Prefix>")) {
          if (path.ends_with('/')) path.remove_suffix(1);
          names.emplace_back(path.substr(path.rfind('/') + 1));
        }
      }
    };
    STEPPE_CO_TRY_VOID(co_await each_page("delimiter=%2F&", directory + "/", take));
    co_return names;
  }

  io::Task<Result<std::optional<Range>>> read(std::string name, uint64_t offset, uint64_t length) override {
    http::Request request = signed_request({}, path_of(name));
    request.headers.emplace_back("Range", std::format("bytes={}-{}", offset, offset + length - 1));
    STEPPE_CO_TRY(http::Response response,
                  s3_answer(co_await peer_.call_keeping(*place_.connections, std::move(request), deadline_)));
    if (response.status == 404 && response.body.contains("<Code>NoSuchKey")) co_return std::optional<Range>();
    if (response.status == 416) co_return std::optional(Range());

    const std::string* range = http::find_header(response.headers, "Content-Range");
    const std::string total = range == nullptr ? "" : range->substr(range->rfind('/') + 1);
    STEPPE_CO_TRY(std::string body, s3_body(std::move(response)));
    // A server may answer with the whole file.
    if (range == nullptr)
      co_return std::optional(Range{body.substr(std::min(offset, body.size()), length), body.size()});

    STEPPE_CO_TRY(const uint64_t size, parse_uint(total).wrap("the S3 server's Content-Range"));
    co_return std::optional(Range{std::move(body), size});
  }

  io::Task<Result<>> remove(std::string name) override {
    Result<http::Response> response = co_await peer_.call(signed_request({"DELETE"}, path_of(name)), deadline_);
    // Amazon answers a repeated deletion with 204, and Google with 404.
    if (response.ok() && response->status == 404 && response->body.contains("<Code>NoSuchKey")) co_return Result<>();
    STEPPE_CO_TRY_VOID(s3_body(std::move(response)));
    co_return Result<>();
  }

 private:
  // A page may have any number of names, even none.
  io::Task<Result<std::vector<File>>> files_with(std::string prefix) {
    std::vector<File> files;
    const auto take = [&](std::string_view xml) {
      const auto keys = texts_behind(xml, "<Key>"), sizes = texts_behind(xml, "<Size>");
      for (size_t i = 0; i < keys.size(); ++i) {
        const uint64_t size = i < sizes.size() ? parse_uint(sizes[i]).value_or(0) : 0;
        files.push_back({std::string(keys[i].substr(keys[i].rfind('/') + 1)), size});
      }
    };
    STEPPE_CO_TRY_VOID(co_await each_page("", std::move(prefix), take));
    co_return files;
  }

  // A signature needs the parameters in the order of their names.
  io::Task<Result<>> each_page(std::string delimiter, std::string prefix, std::function<void(std::string_view)> take) {
    for (std::string next;;) {
      const std::string target = std::format("{}?{}{}list-type=2&prefix={}", place_.bucket, next, delimiter,
                                             http::percent_encode(place_.prefix + prefix));
      STEPPE_CO_TRY(const std::string xml, s3_body(co_await peer_.call(signed_request({}, target), deadline_)));
      take(xml);

      const auto token = texts_behind(xml, "<NextContinuationToken>");
      if (token.empty() || !xml.contains("<IsTruncated>true")) co_return Result<>();

      const std::string parameter = std::format("continuation-token={}&", http::percent_encode(token[0]));
      if (std::exchange(next, parameter) == parameter)
        co_return Error(Code::kUnavailable, "the S3 server repeats a page of its list");
    }
  }

  std::string path_of(const std::string& name) const {
    return std::format("{}/{}", place_.bucket, providers::encode_path(place_.prefix + name));
  }

  http::Request signed_request(const client::S3Call& call, const std::string& target,
                               std::map<std::string, std::string> headers = {}) const {
    Url url = place_.endpoint;
    url.target = target;
    std::string host = io::Address{.ip = url.host, .port = url.port}.text();
    if (url.port == (url.scheme == "https" ? 443 : 80)) host.erase(host.rfind(':'));

    headers["Host"] = host;
    client::sign_s3_request(url, place_.key, clock_.wall(), headers, call);
    return {.method = call.method, .path = target, .headers = {headers.begin(), headers.end()}};
  }

  const Clock& clock_;
  providers::HttpPeer peer_;
  const Place place_;
  const io::Deadline deadline_;
};

}  // namespace

Result<std::unique_ptr<SnapshotStore>> make_s3_store(io::Loop& loop, io::Network& network, Rng& rng,
                                                     const resolver::CatalogLookup& catalog,
                                                     const schema::SnapshotSchedule& schedule, io::Deadline deadline,
                                                     std::shared_ptr<providers::KeptConnections> connections) {
  S3Store::Place place;
  place.connections = connections ? std::move(connections) : std::make_shared<providers::KeptConnections>();
  place.key = {schedule.region().empty() ? "us-east-1" : schedule.region(), schedule.access_key_id(),
               schedule.secret_access_key(), schedule.session_token()};
  if (place.key.key_id.empty() || place.key.secret.empty())
    return Error(Code::kInvalid, "S3 needs an access key: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");

  const std::vector<std::string_view> parts = split(schedule.target(), '/');  // "s3:", "", the bucket, ...
  if (parts.size() < 3 || parts[2].empty())
    return Error(Code::kInvalid, "the target has no bucket: write s3://BUCKET/PREFIX");
  for (const std::string_view part : std::span(parts).subspan(3)) {
    if (!part.empty()) place.prefix.append(part).append("/");
  }

  const std::string url =
      schedule.endpoint().empty() ? std::format("https://s3.{}.amazonaws.com", place.key.region) : schedule.endpoint();
  const Result<Url> endpoint = Url::parse(url);
  if (!endpoint.ok() || endpoint->target.contains('?'))
    return Error(Code::kInvalid,
                 "the endpoint must be http://HOST:PORT or https://HOST:PORT, with a path if the provider has one");
  place.endpoint = *endpoint;
  place.bucket = endpoint->target + (endpoint->target.ends_with('/') ? "" : "/") + http::percent_encode(parts[2]);

  const std::string origin = endpoint->scheme + "://" + endpoint->authority;
  const providers::HttpPeer peer(loop, network, rng, {origin, {.authority = schedule.ca_certificate()}, {}, catalog});
  return std::make_unique<S3Store>(loop, peer, std::move(place), std::move(deadline));
}

}  // namespace steppe::server
