#pragma once

#include <memory>
#include <string>
#include <vector>

#include "agent/endpoint/caller.h"
#include "agent/http/server.h"
#include "agent/os/netboot/image_files.h"
#include "agent/server/core/core.h"

namespace steppe::netboot {

// Plain HTTP on a port of its own, since firmware has no token and trusts none of our certificates. Anybody may ask:
//
//   GET /amd64.efi, /arm64.efi, /image/DIGEST.efi    an image that is offered, and no other
//   GET /image/DIGEST.linux, .initrd, .kpxe          its parts, for a BIOS
//   GET /boot.ipxe, /ipxe/ID?arch=&uuid=             iPXE's first script, and that of one machine
//   POST /admission                                  exchange.h
//
// Loop thread only.
class BootHttp {
 public:
  // `core`, `cluster` and `files` outlive it. `host_names`: as for the API.
  BootHttp(server::Core& core, endpoint::Caller& cluster, ImageFiles& files, std::vector<std::string> host_names)
      : core_(core), cluster_(cluster), files_(files), host_names_(std::move(host_names)) {}

  // Until `stop`, which ends the transfers that are under way.
  io::Task<void> serve(std::unique_ptr<io::Listener> listener, std::stop_token stop);

 private:
  io::Task<void> handle(http::Request& request, http::ResponseWriter& writer);
  io::Task<http::SharedResponse> answer(const http::Request& request, std::stop_token stop);
  io::Task<http::Response> admit(const http::Request& request, std::stop_token stop);
  io::Task<http::Response> script(const http::Request& request, const schema::NetbootSettings& settings);

  server::Core& core_;
  endpoint::Caller& cluster_;
  ImageFiles& files_;
  const std::vector<std::string> host_names_;
};

// The image, or the part of one, that a path of HTTP or TFTP names. kNotFound: there is no such file.
io::Task<Result<std::shared_ptr<const std::string>>> open_offered_file(server::Core& core, ImageFiles& files,
                                                                       std::string path);

}  // namespace steppe::netboot
