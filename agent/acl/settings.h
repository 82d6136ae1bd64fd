#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>

#include "init/base/clock.h"
#include "init/base/result.h"
#include "init/base/secret.h"
#include "init/io/task.h"

namespace steppe::acl {

// A question to an identity provider.
struct WebRequest {
  std::string url;
  std::string authority = {};  // PEM; empty: the machine's store
  Secret authorization = {};  // the header's value
  Secret form = {};  // a body to POST; empty: GET
};

// The `acl` block, and what else of an agent's configuration bears on it.
struct Settings {
  bool enabled = false;
  // How long an agent that reaches no server goes by what it last heard of a token.
  Duration outage = std::chrono::seconds(30);
  Duration shortest_life = std::chrono::minutes(1), longest_life = std::chrono::hours(24);  // of a token that expires
  Duration keep_expired = std::chrono::hours(1);
  std::string authoritative_region;  // empty: the own one
  Secret replication_token;
  Secret first_token;  // the only secret that the first bootstrap may have; empty: any
  std::string reset_file;  // holds the index that lets a cluster be bootstrapped again
  uint64_t reset_index = 0;  // the same, for machines whose files nobody can write
  // The body of a 200. On the server's loop, and over within seconds.
  std::function<io::Task<Result<std::string>>(WebRequest)> fetch;
};

}  // namespace steppe::acl
