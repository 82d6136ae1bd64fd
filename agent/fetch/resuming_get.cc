#include "agent/fetch/resuming_get.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"

namespace steppe::client {
namespace {

constexpr int kPartialContent = 206, kRangeNotSatisfiable = 416;

// A weak tag does not promise equal bytes, nor does a server that compresses as it sends.
std::string source_version(const HttpHeaders& headers) {
  const std::string tag = header_in(headers, "etag");
  if (headers.contains("content-encoding") || tag.starts_with("W/")) return "";
  return tag.empty() ? header_in(headers, "last-modified") : tag;
}

// Some servers heed Range and ignore If-Range.
bool continues(const DownloadTarget& target, const HttpHeaders& headers) {
  const bool fits = header_in(headers, "content-range").starts_with(std::format("bytes {}-", target.size()));
  if (target.version() == kCheckedByDigest) return fits || !headers.contains("content-range");

  const bool has_version = headers.contains("etag") || headers.contains("last-modified");
  return fits && (!has_version || source_version(headers) == target.version());
}

// Is one request, and what its answer has meant for the target.
struct RangeExchange {
  DownloadTarget& target;
  const Bytes limit;
  const bool digest_is_checked;
  const bool resumes = target.size() > 0 && !target.version().empty();
  bool has_content = false, range_refused = false, is_complete = false;
  uint64_t whole_size = 0;  // as a range names it
  Result<> stored = {};

  std::string version_of_whole(const HttpHeaders& headers) const {
    std::string version = source_version(headers);
    if (version.empty() && digest_is_checked && !headers.contains("content-encoding")) return kCheckedByDigest;
    return version;
  }

  void read_head(int status, const HttpHeaders& headers) {
    has_content = status < 300;
    if (resumes && (status == kPartialContent || status == kRangeNotSatisfiable)) {
      const std::string range = header_in(headers, "content-range");
      whole_size = parse_uint(range.substr(range.rfind('/') + 1)).value_or(0);
      range_refused = status == kRangeNotSatisfiable || !continues(target, headers);
      is_complete = status == kRangeNotSatisfiable && digest_is_checked && whole_size == target.size();
    } else if (has_content) {
      stored = target.start_over(status == 200 ? version_of_whole(headers) : "");  // The job may have its own Range.
    }
  }

  Result<> take(ByteView bytes) {
    if (range_refused) return {Code::kIo, "the server sends another range"};
    if (target.size() + bytes.size() > limit.count)
      stored = Error(Code::kExhausted, std::format("larger than {} bytes", limit.count));
    if (stored.ok()) stored = target.append(bytes);
    return stored;
  }
};

}  // namespace

io::Task<Result<HttpAnswer>> resuming_get(Connector& connector, std::function<HttpGetRequest()> make_request,
                                          DownloadTarget& target, io::Deadline deadline) {
  for (uint64_t furthest = 0;;) {
    HttpGetRequest request = make_request();
    RangeExchange exchange{target, request.max_body, request.digest_is_checked};
    if (exchange.resumes) {
      request.public_headers["Range"] = std::format("bytes={}-", target.size());
      if (target.version() != kCheckedByDigest) request.public_headers["If-Range"] = target.version();
    }
    request.on_head = [&exchange, listener = request.on_head](const Url& from, int status, const HttpHeaders& headers) {
      if (listener) listener(from, status, headers);
      exchange.read_head(status, headers);
    };

    const auto take = [&exchange](ByteView bytes) { return exchange.take(bytes); };
    Result<HttpAnswer> answer = co_await http_get(connector, std::move(request), take, deadline);
    if (!exchange.stored.ok()) co_return answer.ok() ? exchange.stored.error() : answer.error();
    if (exchange.is_complete) co_return HttpAnswer();
    if (exchange.range_refused) {
      STEPPE_CO_TRY_VOID(target.start_over(""));
      continue;
    }

    if (answer.ok() && target.size() >= exchange.whole_size) co_return answer;
    if (answer.ok()) answer = Error(Code::kIo, "the server sends less than the range that was asked for");

    STEPPE_CO_TRY_VOID(target.save());
    if (!exchange.has_content || target.version().empty() || target.size() <= furthest) co_return answer;
    furthest = target.size();
  }
}

}  // namespace steppe::client
