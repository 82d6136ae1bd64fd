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
  std::string mirrored_host = {};  // the registry that a mirror stands in for
  bool is_fallback = false;        // the registry by http, after https
};

// Whether an error of RegistryClient::resolve() is a refusal that has provably come from the registry.
inline bool is_refusal(Code code) { return code == Code::kDenied || code == Code::kNotFound || code == Code::kInvalid; }

// The pull half of the OCI distribution specification. A refusal is kDenied for 401 and 403, kNotFound for 404 and 410,
// and else kInvalid. kUnavailable: the registry cannot be reached or cannot serve, or somebody else may have answered.
// kCorrupt: a digest is wrong, or a document cannot be read.
class RegistryClient {
 public:
  struct Patience {
    int tries = 4;  // for each request, and for a blob counted from its last progress
    Duration idle = std::chrono::minutes(2);
    Duration longest_wait = std::chrono::minutes(2);  // whatever Retry-After says
  };
  // All references outlive it. `endpoint` keeps the token that was obtained.
  RegistryClient(io::Loop& loop, client::Connector& connector, Endpoint& endpoint, Patience patience)
      : loop_(loop), connector_(connector), endpoint_(endpoint), patience_(patience) {}

  // `reference` is a tag or a digest.
  io::Task<Result<Image>> resolve(std::string reference, Platform platform = Platform::of_this_machine());
  // Returns the digest that `reference` leads to. Asks with HEAD, which Docker Hub does not count as a pull. The digest
  // is empty when the registry refuses or does not say: resolve() then tells.
  io::Task<Result<std::string>> announced_digest(std::string reference);
  // Returns the digest of a tag's index or manifest, whatever platforms it has.
  io::Task<Result<std::string>> look_up(std::string tag);
  // A copy that is only for resuming ends where the link is fast or the disk is full.
  enum class Keeps : uint8_t { kWhileSlow, kAll };
  // Passes each byte of the blob once, in order, and goes on where a connection broke. Checks size and digest at the end.
  // It begins with what `kept` has, if that is given, and adds to it.
  io::Task<Result<>> read_blob(Layer layer, std::function<Result<>(ByteView)> take, client::PartialFile* kept = nullptr,
                               Keeps keeps = Keeps::kWhileSlow);
  // Returns what resolve() has downloaded.
  const std::vector<std::string>& documents() const { return documents_; }
  bool was_not_found() const { return heard_.status == 404; }
  // `tell` gets a sentence before each pause that keeps a request waiting for more than a few seconds.
  void on_long_wait(std::function<void(std::string)> tell) { on_long_wait_ = std::move(tell); }

 private:
  struct Transfer;
  // What the last request has brought.
  struct Heard {
    int status = 0;
    Url from = {};
    bool redirected = false;  // to another origin
    std::string challenge = {}, digest = {};
    Duration retry_after = {};
    bool speaks_as_registry = false;  // by a header or an error document of the specification
    bool may_pass = false;  // its failure is worth another try
  };
  io::Task<Result<>> get(Transfer& transfer);
  io::Task<Result<>> get_once(Transfer& transfer);
  io::Task<Result<std::string>> get_document(std::string path, std::string digest);
  io::Task<bool> find_hidden_challenge();
  io::Task<Result<>> authenticate();
  io::Task<Result<std::string>> fetch_token(client::HttpGetRequest request);
  client::HttpGetRequest request_for(const Transfer& transfer, Url url);
  client::HttpGetRequest prepared(client::HttpGetRequest request);
  Error classified(const Error& error);
  Error if_authentic(Error refusal) const;

  io::Loop& loop_;
  client::Connector& connector_;
  Endpoint& endpoint_;
  Patience patience_;
  client::IdleConnections connections_;
  std::vector<std::string> documents_;
  Heard heard_;
  std::function<void(std::string)> on_long_wait_;
  Url moved_to_;  // a registry that this one redirects to, with an anonymous token for it
};

}  // namespace steppe::registry
