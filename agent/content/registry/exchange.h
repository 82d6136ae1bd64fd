#pragma once

#include "agent/content/registry/route.h"
#include "agent/endpoint/caller.h"
#include "agent/http/server.h"
#include "agent/schema/content.pb.h"

namespace steppe::content {

// One request to the registry, and what its handlers share.
struct RegistryExchange {
  // A refusal in the specification's terms.
  struct Refusal {
    int status;
    std::string_view code;
  };

  endpoint::Caller& caller;
  io::Loop& loop;
  Rng& rng;
  const http::Request& request;
  http::ResponseWriter& writer;
  const RegistryRoute route;
  const Secret token;

  template <endpoint::Method M>
  auto call(const typename endpoint::Messages<M>::Request& message) const {
    return caller.call<M>(message, {.home = &loop,
                                    .token = token,
                                    .peer = {.role = endpoint::CertificateRole::kServer, .address = request.remote},
                                    .deadline = {.stop = writer.stop()}});
  }
  // Asks about the route's repository and reference.
  io::Task<endpoint::Outcome<std::unique_ptr<schema::ContentFindReply>>> find(
      schema::ContentFindRequest::What what) const;
  std::string header(std::string_view name) const;

  http::Response refuse(Refusal refusal, std::string_view message) const;
  // Translates a method's failure. The two refusals are for its 404 and its 400.
  http::Response refuse(const endpoint::Failure& failure, Refusal unknown, Refusal invalid) const;
};

inline constexpr RegistryExchange::Refusal kBlobUnknown{404, "BLOB_UNKNOWN"}, kManifestUnknown{404, "MANIFEST_UNKNOWN"},
    kNameUnknown{404, "NAME_UNKNOWN"}, kUploadUnknown{404, "BLOB_UPLOAD_UNKNOWN"},
    kDigestInvalid{400, "DIGEST_INVALID"}, kManifestInvalid{400, "MANIFEST_INVALID"}, kNameInvalid{400, "NAME_INVALID"},
    kUploadInvalid{400, "BLOB_UPLOAD_INVALID"}, kUnauthorized{401, "UNAUTHORIZED"}, kWrongMethod{405, "UNSUPPORTED"};

inline constexpr std::string_view kHowToLogIn = "log in with any user name, and an ACL token as the password";

inline constexpr std::string_view kBearerPath = "/v2/_token", kNoLogin = "no-login";

// These are in logins.cc.
http::Response ask_for_bearer(const RegistryExchange& exchange, bool has_tls);
http::Response give_bearer(const RegistryExchange& exchange);

// These are in pulls.cc. The first sends a long body itself, and then returns nothing.
io::Task<std::optional<http::Response>> get_file(const RegistryExchange& exchange);
io::Task<http::Response> list_names(const RegistryExchange& exchange);
io::Task<http::Response> list_referrers(const RegistryExchange& exchange);

// These are in pushes.cc.
io::Task<http::Response> begin_upload(const RegistryExchange& exchange);
io::Task<http::Response> continue_upload(const RegistryExchange& exchange);
io::Task<http::Response> put_manifest(const RegistryExchange& exchange);
io::Task<http::Response> delete_name(const RegistryExchange& exchange);

}  // namespace steppe::content
