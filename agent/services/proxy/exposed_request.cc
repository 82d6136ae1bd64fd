#include "agent/services/proxy/exposed_request.h"

#include <algorithm>
#include <vector>

#include "init/base/concat.h"
#include "init/base/text.h"

namespace steppe::proxy {
namespace {

bool is_http_token(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, [](char c) {
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '-' || c == '_';
  });
}

// `head` ends with a line's end.
Result<std::vector<std::string_view>> lines_of_head(std::string_view head) {
  std::vector<std::string_view> lines = split(head, '\n');
  lines.pop_back();
  for (std::string_view& line : lines) {
    if (!line.ends_with('\r')) return {Code::kInvalid, "a line does not end with CR LF"};
    line.remove_suffix(1);
    if (std::ranges::any_of(line, [](char c) { return c != '\t' && static_cast<unsigned char>(c) < ' '; }))
      return {Code::kInvalid, "a line has a control character"};
  }
  return lines;
}

Result<std::optional<ExposedRequest>> need_more(size_t size) {
  if (size > kLargestExposedRequest) return {Code::kInvalid, "the request is larger than 16 KiB"};
  return std::optional<ExposedRequest>();
}

}  // namespace

Result<std::optional<ExposedRequest>> read_exposed_request(std::string_view received) {
  const size_t end = received.find("\r\n\r\n");
  if (end == std::string_view::npos) return need_more(received.size() + 1);
  STEPPE_TRY(const std::vector<std::string_view> lines, lines_of_head(received.substr(0, end + 2)));
  const std::vector<std::string_view> words = split(lines[0], ' ');
  if (words.size() != 3 || !is_http_token(words[0]) || !words[1].starts_with('/') || words[1].contains('\t') ||
      (words[2] != "HTTP/1.1" && words[2] != "HTTP/1.0"))
    return {Code::kInvalid, "this port takes HTTP/1 requests only"};
  ExposedRequest out{std::string(words[1].substr(0, words[1].find('?'))), concat({lines[0], "\r\n"})};
  std::optional<uint64_t> length;
  for (size_t i = 1; i < lines.size(); ++i) {
    const size_t colon = lines[i].find(':');
    const std::string name = lower(lines[i].substr(0, colon));
    if (colon == std::string_view::npos || !is_http_token(name)) return {Code::kInvalid, "a header has no name"};
    // Some servers read an underscore as a dash.
    if (name.starts_with("transfer")) return {Code::kInvalid, "the request is chunked"};
    if (name == "content-length") {
      const Result<uint64_t> number = parse_uint(trim(lines[i].substr(colon + 1)));
      if (length || !number.ok() || *number > kLargestExposedRequest) return {Code::kInvalid, "bad Content-Length"};
      length = *number;
      out.text += concat({"Content-Length: ", std::to_string(*number), "\r\n"});
    } else if (name != "connection" && name != "upgrade" && name != "expect" && name != "content_length") {
      out.text += concat({lines[i], "\r\n"});
    }
  }
  const size_t body = end + 4, whole = body + length.value_or(0);
  if (whole > received.size() || whole > kLargestExposedRequest) return need_more(whole);
  out.text += concat({"Connection: close\r\n\r\n", received.substr(body, whole - body)});
  return std::optional(std::move(out));
}

}  // namespace steppe::proxy
