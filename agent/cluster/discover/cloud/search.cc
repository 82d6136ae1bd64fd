#include "agent/cluster/discover/cloud/search.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"

namespace steppe::discover {
namespace {

bool has_control(std::string_view text) {
  return std::ranges::any_of(text, [](unsigned char c) { return c < ' '; });
}

// Only the error's code is taken from a refusal: its prose may repeat the request, credentials included.
std::string code_in(const std::string& body, const WebRequest& request) {
  const Result<Document> answer = Document::parse(body);
  if (!answer.ok()) return "";
  const auto letter = [](char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' || c == '.'; };
  for (const char* path : {"Errors/Error/Code", "error/status", "error/errors/reason", "error/code", "error", "id"}) {
    const std::string code = answer->first(path);
    const bool sent = request.body.contains(code) ||
                      std::ranges::any_of(request.headers, [&](const auto& one) { return one.second.contains(code); });
    if (!sent && code.size() <= 48 && std::ranges::all_of(code, letter)) return " (" + code + ")";
  }
  return "";
}

Error refusal(const http::Response& answer, const WebRequest& request) {
  const std::string what = std::format("{} answers {}{}", request.origin, answer.status, code_in(answer.body, request));
  if (answer.status == 429 || lower(what).contains("limitexceeded"))
    return {Code::kExhausted, what + ": it is asked too often"};
  if (answer.status == 401 || answer.status == 403)
    return {Code::kDenied, what + ": check the credentials, their permissions and this machine's clock"};
  if (answer.status >= 500) return {Code::kUnavailable, what};
  return {Code::kInvalid, what + ": check the provider's keys"};
}

}  // namespace

std::string Search::setting(std::string_view key, std::initializer_list<const char*> variables) {
  std::string value = provider.get(key);
  for (const char* name : variables) {
    if (value.empty()) value = trim(world.variable(name));
  }
  return value;
}

Result<std::string> Search::text(const WebRequest& request) {
  if (++requests_ > kMostRequests)
    return Error(Code::kExhausted,
                 std::format("{} has not listed all after {} requests", request.origin, kMostRequests));
  // Tokens and links come from earlier answers.
  if (has_control(request.target) || request.target.contains(' ') ||
      std::ranges::any_of(request.headers, [](const auto& one) { return has_control(one.second); }))
    return Error(Code::kInvalid, "a token or link for " + request.origin + " has a character that HTTP does not allow");
  STEPPE_TRY(http::Response answer, world.send(request).wrap(request.origin));
  if (answer.status != 200) return refusal(answer, request);
  return std::move(answer.body);
}

Result<Document> Search::document(const WebRequest& request) {
  STEPPE_TRY(const std::string body, text(request));
  return Document::parse(body).wrap("the answer of " + request.origin);
}

Result<http::Headers> Search::bearer(const WebRequest& request) {
  STEPPE_TRY(const Document answer, document(request));
  const std::string token = answer.first("access_token");
  if (token.empty()) return Error(Code::kDenied, request.origin + " gives no access token");
  return http::Headers{{"Authorization", "Bearer " + token}};
}

void Search::add(const std::string& ip) {
  if (has_control(ip) || ip.starts_with("unix") || !io::Address::parse(io::Address{.ip = ip, .port = 1}.text()).ok())
    return;
  found_.insert(ip);
  // All machines keep the same ones, in whatever order they are listed.
  if (found_.size() > kMostServers) found_.erase(std::prev(found_.end()));
}

std::string encoded(Pairs pairs) {
  http::Query query;
  for (const auto& [key, value] : pairs) {
    if (!value.empty()) query.add(std::string(key), std::string(value));
  }
  return query.text();
}

WebRequest form_post(std::string origin, std::string target, Pairs pairs) {
  return {"POST",
          std::move(origin),
          std::move(target),
          {{"Content-Type", "application/x-www-form-urlencoded"}},
          encoded(pairs)};
}

}  // namespace steppe::discover
