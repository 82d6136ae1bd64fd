#pragma once

#include "agent/fetch/download_target.h"
#include "agent/fetch/http_get.h"

namespace steppe::client {

// Downloads the rest of `target`, or all of it if the source has changed (RFC 9110, 13.1.5 and 14). After a broken
// connection it asks again, as long as each one gets further than those before. `make_request` is called for each,
// because a signature expires.
io::Task<Result<HttpAnswer>> resuming_get(Connector& connector, std::function<HttpGetRequest()> make_request,
                                          DownloadTarget& target, io::Deadline deadline);

}  // namespace steppe::client
