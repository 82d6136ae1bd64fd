#pragma once

#include <optional>

#include "agent/lib/http_message/message.h"

namespace steppe::maintenance {

// The files in page/, which the build embeds.
extern const char kSetupHtml[], kSetupStyle[], kSetupScript[];

// Answers what a browser asks for outside the API. The page tells nothing of the machine, so it needs no code.
std::optional<http::Response> setup_page(const http::Request& request);

}  // namespace steppe::maintenance
