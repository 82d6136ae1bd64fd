#pragma once

#include <map>
#include <memory>
#include <string>

#include "agent/os/images/store.h"
#include "agent/schema/netboot.pb.h"
#include "init/io/wait.h"

namespace steppe::netboot {

// This server's copies of published images, for reading. One that is asked for is in memory once, for all who fetch
// it. Loop thread only.
class ImageFiles {
 public:
  ImageFiles(io::Loop& loop, std::string directory) : loop_(loop), store_(std::move(directory)) {}

  // kUnavailable while this server has no copy.
  io::Task<Result<std::shared_ptr<const std::string>>> open(schema::NetbootImage image);
  // What a BIOS loads in its place: ".kpxe" is iPXE, ".linux" the kernel, and ".initrd" the initrd behind the microcode.
  // kNotFound: the image has no such part.
  io::Task<Result<std::shared_ptr<const std::string>>> open_part(schema::NetbootImage image, std::string part);
  io::Task<bool> has(std::string digest);
  // Those that the image has for its kernel.
  io::Task<Result<std::string>> arguments_of(schema::NetbootImage image);
  // Lets go of what nobody has asked for in a while.
  void trim();

 private:
  struct Loaded {
    std::shared_ptr<const std::string> bytes;
    MonoTime asked;
    std::map<std::string, std::weak_ptr<const std::string>> parts;
  };

  io::Loop& loop_;
  images::Store store_;
  io::Permits loading_{loop_, 1};
  std::map<std::string, Loaded> loaded_;  // by digest
};

}  // namespace steppe::netboot
