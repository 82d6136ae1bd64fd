#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/cli/rented/device_drivers.h"
#include "agent/cli/rented/disk_image.h"
#include "init/io/child.h"
#include "init/upgrade/manifest.h"

namespace steppe::rented {

// A verified OS image whose root is mounted as on a machine that has started from it. Its own installer runs there,
// with its own mkfs, so the rescue system needs no programs. The mounts are in a new mount namespace of the calling
// thread, and end with the process. All calls block.
class ImageRoot {
 public:
  // kDenied unless the image and its UEFI boot loader are signed by `certificate`, which is PEM or DER.
  static Result<ImageRoot> open(const std::string& disk_image, const std::string& certificate);

  const upgrade::Manifest& manifest() const { return manifest_; }
  const std::string& signer() const { return signer_; }
  bool has_bios_loader() const { return has_bios_loader_; }

  Result<boot::ModuleIndex> modules() const;
  // Adds the extensions to the installation that have drivers for some of `devices`, and removes those devices.
  // Returns the extensions' names.
  Result<std::vector<std::string>> add_extensions_for(std::vector<DrivenDevice>& devices);

  struct Documents {
    std::string on_esp;  // has no secrets
    std::string on_state;
  };
  // Starts `steppe-node install` with these words. It prints to this process's output.
  Result<std::unique_ptr<io::Child>> start_installer(io::Processes& processes, const Documents& documents,
                                                     std::vector<std::string> words);

 private:
  explicit ImageRoot(DiskImage disk_image) : disk_image_(std::move(disk_image)) {}

  std::string modules_below(std::string_view root) const;

  DiskImage disk_image_;
  upgrade::Manifest manifest_;
  std::string signer_;
  bool has_bios_loader_ = false;
};

}  // namespace steppe::rented
