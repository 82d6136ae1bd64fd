#pragma once

#include <memory>
#include <string>
#include <vector>

#include "agent/lib/http_message/message.h"

namespace steppe::http {

// A body in parts that other bodies may have, too.
using BodyParts = std::vector<std::shared_ptr<const std::string>>;

// A response that any number of connections send without a copy of their own.
struct SharedResponse {
  int status = 200;
  Headers headers;
  BodyParts body;

  static SharedResponse of(Response response) {
    return {
        response.status, std::move(response.headers), {std::make_shared<const std::string>(std::move(response.body))}};
  }
};

}  // namespace steppe::http
