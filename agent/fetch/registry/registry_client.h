#pragma once

#include <functional>
#include <string>

#include "agent/fetch/http_get.h"
#include "agent/fetch/partial_file.h"
#include "agent/fetch/registry/manifest.h"
#include "init/base/secret.h"
#include "init/io/loop.h"

namespace steppe::registry {

// One place that has a repository, and how to ask it.
struct Endpoint {
  std::string url;  // "https://registry.example.org", without "/v2"
  std::string repository;
  std::string username;
  Secret password;
  Secret authorization;  // the header's value that last worked
  std::string authority;  // PEM, trusted for this endpoint's own host
  bool skip_verify = false;
  bool credentials_sent = false;
  std::string certificate;  // PEM, with `key`: the node's client certificate
  Secret key;
  bool mirror = false;
};

// The pull half of the OCI distribution specification. Errors: kDenied only for 401 and 403; kUnavailable when the
// registry cannot be reached or cannot serve; kNotFound; kCorrupt for a wrong digest; kInvalid for the rest.
class RegistryClient {
 public:
  struct Patience {
    int tries = 4;  // for each request, and for a blob counted from its last progress
    Duration idle = std::chrono::minutes(2);
  };
  // All references outlive it. `endpoint` keeps the token that was obtained.
  RegistryClient(io::Loop& loop, client::Connector& connector, Endpoint& endpoint, Patience patience)
      : loop_(loop), connector_(connector), endpoint_(endpoint), patience_(patience) {}

  // `reference` is a tag or a digest.
  io::Task<Result<Image>> resolve(std::string reference);
  // Whether `reference` still leads to `digest`. Asks with HEAD, which Docker Hub does not count as a pull. False also
  // when the registry refuses or does not say: resolve() then tells.
  io::Task<Result<bool>> is_unchanged(std::string reference, std::string digest);
  // Passes each byte of the blob once, in order, and goes on where a connection broke. Checks size and digest at the end.
  // It begins with what `kept` has, if that is given, and adds to it.
  io::Task<Result<>> read_blob(Layer layer, std::function<Result<>(ByteView)> take,
                               client::PartialFile* kept = nullptr);
  // Returns what resolve() has downloaded.
  const std::vector<std::string>& documents() const { return documents_; }

 private:
  struct Transfer;
  io::Task<Result<>> get(Transfer& transfer);
  io::Task<Result<>> get_once(Transfer& transfer);
  io::Task<Result<std::string>> get_document(std::string path, std::string digest);
  io::Task<Result<>> authenticate(const Transfer& transfer);
  io::Task<Result<std::string>> fetch_token(client::HttpGetRequest request);
  void prepare(client::HttpGetRequest& request);

  io::Loop& loop_;
  client::Connector& connector_;
  Endpoint& endpoint_;
  Patience patience_;
  client::IdleConnections connections_;
  std::vector<std::string> documents_;
  client::Url moved_to_;  // a registry that this one redirects to, with an anonymous token for it
};

}  // namespace steppe::registry
