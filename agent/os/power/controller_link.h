#pragma once

#include <string>

#include "agent/lib/http_message/message.h"
#include "agent/schema/power.pb.h"
#include "init/base/rng.h"
#include "init/base/secret.h"
#include "init/io/loop.h"
#include "init/io/stream.h"

namespace steppe::power {

// Returns "https://HOST:PORT". kInvalid for another scheme, for a path, and for credentials.
Result<std::string> controller_url(std::string_view text);

// Speaks HTTPS to one management controller, without a proxy. Controllers have certificates of their own making, so
// one is known by its key: the first connection sets an empty pin, and no password goes to another key. Loop thread only.
class ControllerLink {
 public:
  struct Parts {
    io::Loop& loop;
    io::Network& network;
    Rng& rng;
    std::stop_token stop;
  };

  ControllerLink(Parts parts, schema::RedfishControl control, Secret password)
      : parts_(std::move(parts)), control_(std::move(control)), password_(std::move(password)) {}

  // A Redfish::Exchange.
  io::Task<Result<http::Response>> exchange(http::Request request);
  const std::string& pin() const { return control_.pin(); }

 private:
  Result<> take_pin(const std::string& shown);

  Parts parts_;
  schema::RedfishControl control_;
  Secret password_;
  std::string other_pin_;  // that the last connection has shown instead
};

}  // namespace steppe::power
