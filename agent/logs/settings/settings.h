#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "init/base/bytes.h"
#include "init/base/clock.h"
#include "init/base/secret.h"

namespace steppe::logs {

using Labels = std::map<std::string, std::string>;

// Where lines are sent: syslog by udp://, tcp:// or tcp+tls://, or Loki by http:// or https://.
struct Address {
  std::string scheme, host, path;
  uint16_t port = 0;
  Secret credentials;  // of "user:password@", as the value of an Authorization header

  // An error does not quote the text, which may hold a password.
  static Result<Address> parse(std::string_view text);

  bool is_loki() const { return scheme.starts_with("http"); }
  std::string origin() const;  // "tcp://host:514"
};

struct Receiver {
  std::string name;  // in metrics and messages
  Address address;
  std::string ca_file = {};
  std::string tag = {};  // syslog's APP-NAME in place of the task's name
  int facility = 3;  // daemon
  std::string tenant = {};  // Loki's X-Scope-OrgID
  Labels labels = {};
  bool tasks = true, agent = true, kernel = false, changes = false;
  std::optional<Duration> batch_interval = {};  // the least time between two sends; absent: by the kind of node
};

struct Settings {
  Bytes retention_size;
  Duration retention_age{};
  std::vector<Receiver> receivers;
  std::vector<std::string> allowed_receivers;  // origins, with * and ? as wildcards
  std::optional<Duration> write_interval = {};  // the least time between two writes of a quiet task's output
  bool edge = false;  // The node pays for each byte, and its disk wears.

  // write_interval, or its default on this kind of node.
  Duration output_wait() const { return write_interval.value_or(edge ? std::chrono::minutes(5) : Duration::zero()); }

  // Whether a task's `logging` block may send there.
  bool allows(const Address& address) const;
};

// "local0" is 16. The empty name is "daemon".
Result<int> parse_facility(std::string_view name);
// Names must suit both Loki and syslog.
Result<> check_labels(const Labels& labels);

}  // namespace steppe::logs
