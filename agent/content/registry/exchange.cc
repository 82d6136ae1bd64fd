#include "agent/content/registry/exchange.h"

#include "init/json/writer.h"

namespace steppe::content {

io::Task<endpoint::Outcome<std::unique_ptr<schema::ContentFindReply>>> RegistryExchange::find(
    schema::ContentFindRequest::What what) const {
  schema::ContentFindRequest asked;
  asked.mutable_query()->set_namespace_(route.name.empty() ? "*" : route.space());
  asked.set_repository(route.repository());
  asked.set_reference(route.reference);
  asked.set_what(what);
  co_return co_await call<endpoint::Method::kContentFind>(asked);
}

std::string RegistryExchange::header(std::string_view name) const {
  const std::string* value = http::find_header(request.headers, name);
  return value == nullptr ? "" : *value;
}

http::Response RegistryExchange::refuse(Refusal refusal, std::string_view message) const {
  std::string body = R"({"errors":[{"code":)";
  json::append_quoted(&body, refusal.code);
  body += R"(,"message":)";
  json::append_quoted(&body, message);
  body += "}]}";

  http::Response response = http::Response::json(std::move(body));
  response.status = refusal.status;
  if (refusal.status == 401) response.headers.emplace_back("WWW-Authenticate", R"(Basic realm="steppe")");
  return response;
}

http::Response RegistryExchange::refuse(const endpoint::Failure& failure, Refusal unknown, Refusal invalid) const {
  constexpr Refusal kDenied{403, "DENIED"};
  const std::string& why = failure.message();
  switch (failure.http_status()) {
    case 400: return refuse(invalid, why);
    case 403:
      if (token.empty()) return refuse(kUnauthorized, kHowToLogIn);
      if (route.name.empty()) return refuse(kUnauthorized, why);
      return refuse(kDenied, why + ": a push needs submit-job in the namespace " + route.space() +
                                 ", and a pull needs that, or read-job and read-fs");
    case 404: return refuse(unknown, why);
    case 410: return refuse(kNameUnknown, why + ": an image's name is NAMESPACE/REPOSITORY");
    case 413: return refuse({413, "SIZE_INVALID"}, why);
    case 424: return refuse({400, "MANIFEST_BLOB_UNKNOWN"}, why);
    case 429: return refuse({429, "TOOMANYREQUESTS"}, why);
    // Clients repeat a request after any 5xx, and that would not help.
    case 409:
    case 507: return refuse(kDenied, why);
    default: return refuse({503, "UNAVAILABLE"}, why);
  }
}

}  // namespace steppe::content
