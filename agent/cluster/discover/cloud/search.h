#pragma once

#include <initializer_list>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "agent/cluster/discover/cloud/cloud.h"
#include "agent/lib/document/document.h"

// What the clouds' files of this room share.
namespace steppe::discover {

using document::Document;

// Where a machine of EC2, GCE or Azure asks about itself.
inline constexpr const char* kMetadata = "http://169.254.169.254";

// One run through a cloud's API.
class Search {
 public:
  Search(const Provider& asked, Surroundings& surroundings) : provider(asked), world(surroundings) {}

  // The provider's key, or else the first of these variables that is set.
  std::string setting(std::string_view key, std::initializer_list<const char*> variables);
  // The body of an answer of status 200.
  Result<std::string> text(const WebRequest& request);
  Result<Document> document(const WebRequest& request);
  // Asks for an access token of OAuth 2 (RFC 6749, 5.1); gives the header that shows it.
  Result<http::Headers> bearer(const WebRequest& request);

  // What is no IP address is passed over.
  void add(const std::string& ip);
  const std::set<std::string>& found() const { return found_; }

  const Provider& provider;
  Surroundings& world;

 private:
  std::set<std::string> found_;
  int requests_ = 0;
};

// "a=1&b=2", percent-encoded, without the pairs whose value is empty.
using Pairs = std::initializer_list<std::pair<std::string_view, std::string_view>>;
std::string encoded(Pairs pairs);
WebRequest form_post(std::string origin, std::string target, Pairs pairs);

struct AwsKey {
  std::string id;
  Secret secret, token;
};
struct AwsScope {
  std::string region, service;
  WallTime time;
};
// Adds the headers of Signature Version 4. Requires a query that is sorted by name.
void sign_for_aws(WebRequest& request, const AwsKey& key, const AwsScope& scope);

Result<> search_aws(Search& search);
Result<> search_azure(Search& search);
Result<> search_digitalocean(Search& search);
Result<> search_gce(Search& search);
Result<> search_hetzner(Search& search);
// Consul knows each server's port too.
Result<std::vector<io::Address>> search_consul(Search& search);

}  // namespace steppe::discover
