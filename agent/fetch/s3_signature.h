#pragma once

#include <map>
#include <string>

#include "agent/fetch/artifact_plan.h"
#include "init/base/clock.h"

namespace steppe::client {

struct S3Call {
  std::string method = "GET";
  std::string body_sha256 = {};  // in hex; empty: there is no body
};

// Adds the headers that authorise a request for `url` by AWS Signature Version 4. Those that are there are signed too.
void sign_s3_request(const Url& url, const S3Source& key, WallTime now, std::map<std::string, std::string>& headers,
                     const S3Call& call = {});

}  // namespace steppe::client
