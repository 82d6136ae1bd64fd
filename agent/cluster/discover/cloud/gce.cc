// Compute Engine's instances.aggregatedList and zones.list, API v1.
#include "agent/cluster/discover/cloud/search.h"
#include "agent/tls/certificate.h"
#include "init/base/text.h"
#include "init/json/writer.h"

namespace steppe::discover {
namespace {

constexpr const char* kCompute = "https://compute.googleapis.com";
constexpr const char* kGoogleTokens = "https://oauth2.googleapis.com";

WebRequest google_metadata(const std::string& path) {
  return {.origin = kMetadata, .target = "/computeMetadata/v1/" + path, .headers = {{"Metadata-Flavor", "Google"}}};
}

// A service account proves itself by a JWT that it signs (RFC 7523).
Result<std::string> assertion_of(const Document& account, WallTime now) {
  const int64_t seconds = now.unix_ns / 1'000'000'000;
  std::string claims;
  json::Writer writer(&claims);
  writer.begin_object();
  writer.key("iss");
  writer.text(account.first("client_email"));
  writer.key("scope");
  writer.text("https://www.googleapis.com/auth/compute.readonly");
  writer.key("aud");
  writer.text(std::string(kGoogleTokens) + "/token");
  writer.key("iat");
  writer.integer(seconds);
  writer.key("exp");
  writer.integer(seconds + 600);
  writer.end_object();
  const std::string text = url_base64(as_bytes(R"({"alg":"RS256","typ":"JWT"})")) + "." + url_base64(as_bytes(claims));
  STEPPE_TRY(const tls::Key key, tls::read_private_key(account.first("private_key")));
  if (EVP_PKEY_is_a(key.get(), "RSA") != 1) return Error(Code::kInvalid, "private_key is no RSA key");
  const std::unique_ptr<EVP_MD_CTX, tls::Freed<EVP_MD_CTX_free>> context(EVP_MD_CTX_new());
  auto size = static_cast<size_t>(EVP_PKEY_get_size(key.get()));
  std::string signature(size, '\0');
  if (!context || EVP_DigestSignInit(context.get(), nullptr, EVP_sha256(), nullptr, key.get()) != 1 ||
      EVP_DigestSign(context.get(), reinterpret_cast<unsigned char*>(signature.data()), &size,
                     reinterpret_cast<const unsigned char*>(text.data()), text.size()) != 1)
    return tls::openssl_error(Code::kInvalid, "sign with private_key");
  return text + "." + url_base64(as_bytes(signature));
}

// Empty where there is no file of credentials.
Result<Document> find_account(Search& search) {
  const std::string named = search.setting("credentials_file", {"GOOGLE_APPLICATION_CREDENTIALS"});
  const std::string path =
      !named.empty() ? named : search.world.variable("HOME") + "/.config/gcloud/application_default_credentials.json";
  const Result<std::string> text = search.world.file(path);
  if (text.ok()) return Document::parse(*text).wrap(path);
  if (named.empty()) return Document();
  return text.error().wrap("credentials_file");
}

Result<http::Headers> google_bearer(Search& search, const Document& account) {
  if (account.children.empty())
    return search.bearer(google_metadata("instance/service-accounts/default/token"))
        .wrap("without credentials_file= the instance needs a service account");
  if (account.has("type", "authorized_user")) {
    return search.bearer(form_post(kGoogleTokens, "/token",
                                   {{"grant_type", "refresh_token"},
                                    {"client_id", account.first("client_id")},
                                    {"client_secret", account.first("client_secret")},
                                    {"refresh_token", account.first("refresh_token")}}));
  }
  if (!account.has("type", "service_account"))
    return Error(Code::kUnsupported, "credentials_file: expected the type service_account or authorized_user");
  STEPPE_TRY(const std::string assertion, assertion_of(account, search.world.wall()).wrap("credentials_file"));
  return search.bearer(
      form_post(kGoogleTokens, "/token",
                {{"grant_type", "urn:ietf:params:oauth:grant-type:jwt-bearer"}, {"assertion", assertion}}));
}

// As the list of instances names them: "zones/us-west1-a". The API matches the pattern.
Result<std::set<std::string>> matching_zones(Search& search, const std::string& project, const http::Headers& bearer) {
  constexpr size_t kMostZones = 4096;
  std::set<std::string> zones;
  std::string next;
  do {
    const std::string query =
        encoded({{"filter", "name eq " + search.provider.get("zone_pattern")}, {"pageToken", next}});
    STEPPE_TRY(const Document page,
               search.document({.origin = kCompute, .target = (project + "/zones?").append(query), .headers = bearer}));
    for (const Document* name : page.all("items/name")) {
      if (zones.size() < kMostZones) zones.insert("zones/" + name->text.substr(0, 63));
    }
    next = page.first("nextPageToken");
  } while (!next.empty());
  if (zones.empty())
    return Error(Code::kInvalid, "zone_pattern= matches no zone: it must match a whole name, as us-west1-.* does");
  return zones;
}

}  // namespace

Result<> search_gce(Search& search) {
  const Provider& provider = search.provider;
  STEPPE_TRY(const Document account, find_account(search));
  std::string name = provider.get("project_name");
  if (name.empty()) {
    STEPPE_TRY(name, search.text(google_metadata("project/project-id"))
                         .wrap("without project_name= the instance is asked for its own"));
  }
  const std::string project = "/compute/v1/projects/" + http::percent_encode(trim(name));
  STEPPE_TRY(const http::Headers bearer, google_bearer(search, account));
  std::set<std::string> zones;
  if (!provider.get("zone_pattern").empty()) {
    STEPPE_TRY(zones, matching_zones(search, project, bearer));
  }
  const std::string tag = provider.get("tag_value"), label = provider.get("label_key"),
                    list = project + "/aggregated/instances?";
  std::string next;
  do {
    const std::string query =
        encoded({{"fields", "nextPageToken,items/*/instances(status,tags/items,labels,networkInterfaces/networkIP)"},
                 {"returnPartialSuccess", "true"},
                 {"pageToken", next}});
    STEPPE_TRY(const Document page, search.document({.origin = kCompute, .target = list + query, .headers = bearer}));
    for (const Document* zone : page.all("items/*")) {
      if (!zones.empty() && !zones.contains(zone->name)) continue;
      for (const Document* instance : zone->all("instances")) {
        if (!tag.empty() && !instance->has("tags/items", tag)) continue;
        if (!label.empty() && !instance->has("labels/" + label, provider.get("label_value"))) continue;
        if (instance->has("status", "RUNNING")) search.add(instance->first("networkInterfaces/networkIP"));
      }
    }
    next = page.first("nextPageToken");
  } while (!next.empty());
  return {};
}

}  // namespace steppe::discover
