#pragma once

#include <stop_token>
#include <string>
#include <vector>

#include "agent/os/images/downloads.h"
#include "init/io/task.h"
#include "init/upgrade/delta/delta.h"

namespace steppe::machine_api {

// What fetching images and extensions needs of the machine below an agent.
class Receiver {
 public:
  using Done = io::Task<endpoint::Outcome<>>;
  virtual ~Receiver() = default;

  virtual images::Downloads& downloads() = 0;
  // Works as delta::apply(), but `paths.base` is the digest of an image or an extension on the machine.
  virtual Done rebuild(delta::Paths paths, Bytes size, std::stop_token stop) = 0;

  struct Extension {
    std::string name, digest;
    uint64_t size = 0;
    std::vector<std::string> bases;  // digests of its other versions on the machine, the running one first
  };
  // Lists those that a downloaded image names; for "", those of the running image.
  virtual io::Task<endpoint::Outcome<std::vector<Extension>>> extensions_of(std::string image) = 0;
  // Verifies the downloaded extension at `path`, and copies it to where a boot finds it.
  virtual Done keep_extension(std::string path, std::stop_token stop) = 0;
  // Returns the path of that copy.
  virtual std::string extension_file(const std::string& digest) const = 0;
  // Mounts those of the running image that have come since it booted.
  virtual Done mount_extensions(std::stop_token stop) = 0;
};

}  // namespace steppe::machine_api
