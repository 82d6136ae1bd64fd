#include "agent/fetch/https_files.h"

#include <cstdlib>

#include "agent/tls/host_authorities.h"
#include "init/base/text.h"

namespace steppe::client {

std::vector<std::string> files_for_https() {
  std::vector<std::string> paths{"/etc/resolv.conf",
                                 "/run/steppe/network/resolv.conf.d",  // where that leads on a machine
                                 "/etc/hosts",
                                 "/etc/host.conf",
                                 "/etc/nsswitch.conf",
                                 "/etc/gai.conf",
                                 "/etc/ssl/certs",
                                 "/etc/ssl/openssl.cnf",
                                 "/etc/ca-certificates",
                                 "/usr/share/ca-certificates",
                                 "/usr/local/share/ca-certificates",
                                 "/usr/lib",
                                 "/lib",
                                 "/lib64",
                                 "/etc/ld.so.cache",
                                 tls::host_authorities()};
  for (const char* name : {"SSL_CERT_FILE", "SSL_CERT_DIR"}) {
    const char* given = std::getenv(name);
    for (const std::string_view path : split(given == nullptr ? "" : given, ':')) paths.emplace_back(path);
  }

  std::erase(paths, "");
  return paths;
}

}  // namespace steppe::client
