#include "agent/fetch/resolving_connector.h"

namespace steppe::client {

io::Task<Result<std::unique_ptr<io::Stream>>> ResolvingConnector::connect(Url url, bool insecure, io::Deadline deadline) {
  tls::ClientTls settings{.authority = authority_, .certificate = certificate_, .key = std::string(key_.reveal()),
                          .verify = insecure ? tls::Verify::kNo : tls::Verify::kYes, .with_host_authorities = true};
  return dialler_.connect(std::move(url), std::move(settings), std::move(deadline));
}

}  // namespace steppe::client
