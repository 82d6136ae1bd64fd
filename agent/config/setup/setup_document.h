#pragma once

#include <string>

#include "agent/schema/enrollment.pb.h"
#include "init/base/result.h"
#include "init/base/secret.h"

namespace steppe::config {

// The machine's configuration for what was entered on the set-up page, checked as the machine will read it. `region` is
// that of the cluster to join, and `first_token` becomes the administrator's of a new one. kInvalid names the field. Pure.
Result<std::string> setup_document(const schema::SetupRequest& request, const std::string& region,
                                   const Secret& first_token);

}  // namespace steppe::config
