#include "agent/fetch/resuming_get.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"

namespace steppe::client {
namespace {

constexpr int kPartialContent = 206, kRangeNotSatisfiable = 416;

std::string header_in(const HttpHeaders& headers, const char* name) {
  return headers.contains(name) ? headers.at(name) : "";
}

// A weak tag does not promise equal bytes, nor does a server that compresses as it sends.
std::string source_version(const HttpHeaders& headers) {
  const std::string tag = header_in(headers, "etag");
  if (headers.contains("content-encoding") || tag.starts_with("W/")) return "";
  return tag.empty() ? header_in(headers, "last-modified") : tag;
}

// Some servers heed Range and ignore If-Range.
bool continues(const PartialFile& file, const HttpHeaders& headers) {
  const bool has_version = headers.contains("etag") || headers.contains("last-modified");
  return header_in(headers, "content-range").starts_with(std::format("bytes {}-", file.size())) &&
         (!has_version || source_version(headers) == file.version());
}

// Is one request, and what its answer has meant for the file.
struct RangeExchange {
  PartialFile& file;
  const Bytes limit;
  const bool resumes = file.size() > 0 && !file.version().empty();
  bool range_refused = false;
  uint64_t whole_size = 0;  // as a range names it
  Result<> stored = {};

  void read_head(int status, const HttpHeaders& headers) {
    if (resumes && (status == kPartialContent || status == kRangeNotSatisfiable)) {
      const std::string range = header_in(headers, "content-range");
      whole_size = parse_uint(range.substr(range.rfind('/') + 1)).value_or(0);
      range_refused = status == kRangeNotSatisfiable || !continues(file, headers);
    } else if (status < 300) {
      stored = file.start_over(status == 200 ? source_version(headers) : "");  // The job may have its own Range.
    }
  }

  Result<> take(ByteView bytes) {
    if (range_refused) return {Code::kIo, "the server sends another range"};
    if (file.size() + bytes.size() > limit.count)
      stored = Error(Code::kExhausted, std::format("larger than {} bytes", limit.count));
    if (stored.ok()) stored = file.append(bytes);
    return stored;
  }
};

}  // namespace

io::Task<Result<HttpAnswer>> resuming_get(Connector& connector, std::function<HttpGetRequest()> make_request,
                                          PartialFile& file, io::Deadline deadline) {
  for (uint64_t furthest = 0;;) {
    HttpGetRequest request = make_request();
    RangeExchange exchange{file, request.max_body};
    if (exchange.resumes) {
      request.public_headers["Range"] = std::format("bytes={}-", file.size());
      request.public_headers["If-Range"] = file.version();
    }
    request.on_head = [&exchange](const Url&, int status, const HttpHeaders& headers) {
      exchange.read_head(status, headers);
    };

    const auto take = [&exchange](ByteView bytes) { return exchange.take(bytes); };
    Result<HttpAnswer> answer = co_await http_get(connector, std::move(request), take, deadline);
    if (!exchange.stored.ok()) co_return answer.ok() ? exchange.stored.error() : answer.error();
    if (exchange.range_refused) {
      STEPPE_CO_TRY_VOID(file.start_over(""));
      continue;
    }

    if (answer.ok() && file.size() >= exchange.whole_size) co_return answer;
    if (answer.ok()) answer = Error(Code::kIo, "the server sends less than the range that was asked for");

    STEPPE_CO_TRY_VOID(file.save());
    if (file.version().empty() || file.size() <= furthest) co_return answer;
    furthest = file.size();
  }
}

}  // namespace steppe::client
