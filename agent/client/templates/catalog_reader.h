#pragma once

#include <stop_token>
#include <string>

#include "agent/client/templates/dependency.h"
#include "init/base/result.h"
#include "init/base/secret.h"
#include "init/io/task.h"

namespace steppe::client {

struct CatalogAnswer {
  std::string json;    // as Consul's or Nomad's API has it; "null": there is no such thing
  uint64_t index = 0;  // 0: the source cannot wait for a change
  bool recalled = false;  // from the copy of the agent before this one
};

// The node's service catalogue and its keys, as templates and tasks use them. Loop thread only.
class CatalogReader {
 public:
  virtual ~CatalogReader() = default;

  // Each waits, for some minutes at most, until the answer's index has passed `seen`. kDenied and kInvalid are the
  // catalogue's answer to this question; after any other error it has not answered.
  virtual io::Task<Result<CatalogAnswer>> read_keys(KeyRead read, Secret identity, uint64_t seen,
                                                    std::stop_token stop) = 0;
  virtual io::Task<Result<CatalogAnswer>> read_catalog(CatalogQuery query, uint64_t seen, std::stop_token stop) = 0;
  virtual io::Task<Result<CatalogAnswer>> read_services(NomadServiceQuery query, uint64_t seen,
                                                        std::stop_token stop) = 0;

  // Whether Consul's API needs a token here, and a workload identity is one.
  virtual bool takes_identities() const = 0;
  virtual uint16_t consul_port() const = 0;  // 0: this node does not serve Consul's API
};

}  // namespace steppe::client
