#pragma once

#include <optional>
#include <string>

#include "agent/fetch/dialler.h"
#include "agent/fetch/http_get.h"
#include "init/base/secret.h"

namespace steppe::client {

// Lets http_get() use a Dialler. Resolving blocks: for processes that do nothing else and whose time is limited from outside.
class ResolvingConnector final : public Connector {
 public:
  ResolvingConnector(const Clock& clock, io::Network& network, Proxies proxies = {}) : dialler_(clock, network, std::move(proxies)) {}
  io::Task<Result<std::unique_ptr<io::Stream>>> connect(Url url, bool insecure, io::Deadline deadline) override;
  std::optional<Url> relay_for(const Url& url) const override { return dialler_.relay_for(url); }
  // Certificates in PEM that are trusted beside the machine's.
  void trust(std::string authority) { authority_ = std::move(authority); }
  // A client certificate and its key in PEM, for servers that ask for one.
  void identify(std::string certificate, Secret key) {
    certificate_ = std::move(certificate);
    key_ = std::move(key);
  }

 private:
  const Dialler dialler_;
  std::string authority_, certificate_;
  Secret key_;
};

}  // namespace steppe::client
