#include "agent/lib/http_message/message.h"

#include <algorithm>

#include "init/base/text.h"

namespace steppe::http {

const std::string* find_header(const Headers& headers, std::string_view name) {
  for (const auto& [key, value] : headers) {
    if (equals_ignoring_case(key, name)) return &value;
  }
  return nullptr;
}

Result<Query> Query::parse(std::string_view text) {
  static constexpr size_t kMostParameters = 1000;
  Query query;
  if (text.empty()) return query;
  std::string spaced(text);
  std::ranges::replace(spaced, '+', ' ');
  for (const std::string_view item : split(spaced, '&')) {
    if (item.empty()) continue;
    if (query.items_.size() == kMostParameters) return Error(Code::kExhausted, "more than 1000 query parameters");
    const size_t equals = item.find('=');
    STEPPE_TRY(std::string key, percent_decode(item.substr(0, equals)));
    std::string value;
    if (equals != std::string_view::npos) {
      STEPPE_TRY(value, percent_decode(item.substr(equals + 1)));
    }
    query.items_.emplace_back(std::move(key), std::move(value));
  }
  return query;
}

const std::string* Query::find(std::string_view key) const {
  for (const auto& [name, value] : items_) {
    if (name == key) return &value;
  }
  return nullptr;
}

std::string Query::value(std::string_view key) const {
  const std::string* found = find(key);
  return found ? *found : std::string();
}

std::vector<std::string> Query::all(std::string_view key) const {
  std::vector<std::string> values;
  for (const auto& [name, value] : items_) {
    if (name == key) values.push_back(value);
  }
  return values;
}

std::string Query::text() const {
  std::string out;
  for (const auto& [key, value] : items_) {
    if (!out.empty()) out.push_back('&');
    out.append(percent_encode(key));
    if (!value.empty()) out.append("=").append(percent_encode(value));
  }
  return out;
}

Response Response::text(int status, std::string body) {
  return {status, {{"Content-Type", "text/plain; charset=utf-8"}}, std::move(body)};
}

Response Response::json(std::string body) { return {200, {{"Content-Type", "application/json"}}, std::move(body)}; }

std::string_view reason_phrase(int status) {
  switch (status) {
    case 101: return "Switching Protocols";
    case 200: return "OK";
    case 201: return "Created";
    case 202: return "Accepted";
    case 204: return "No Content";
    case 206: return "Partial Content";
    case 307: return "Temporary Redirect";
    case 400: return "Bad Request";
    case 401: return "Unauthorized";
    case 403: return "Forbidden";
    case 404: return "Not Found";
    case 405: return "Method Not Allowed";
    case 408: return "Request Timeout";
    case 409: return "Conflict";
    case 410: return "Gone";
    case 413: return "Content Too Large";
    case 416: return "Range Not Satisfiable";
    case 421: return "Misdirected Request";
    case 424: return "Failed Dependency";
    case 429: return "Too Many Requests";
    case 431: return "Request Header Fields Too Large";
    case 500: return "Internal Server Error";
    case 501: return "Not Implemented";
    case 503: return "Service Unavailable";
    case 504: return "Gateway Timeout";
    case 507: return "Insufficient Storage";
    default: return "Status";
  }
}

}  // namespace steppe::http
