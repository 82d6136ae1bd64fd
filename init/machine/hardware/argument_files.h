#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "init/sys/kernel/beneath.h"
#include "init/upgrade/arguments/loader_files.h"
#include "init/upgrade/slot_name.h"

namespace steppe::hardware {

struct ArgumentSet {
  arguments::Words words;
  std::vector<std::string> add_ons;
  std::map<std::string, std::string> overlay_files = {};  // to be written; those that `words` choose are never removed
};

// Changes the files of init/upgrade/arguments/loader_files.h on a mounted ESP. Every change is durable when its call
// returns, and may be repeated. Files are written in place: a rename on FAT can leave two names on one chain. Blocking.
class ArgumentFiles {
 public:
  explicit ArgumentFiles(kernel::Beneath esp) : esp_(std::move(esp)) {}

  bool in_use() const { return esp_.stat(arguments::kDirectory).ok(); }
  std::vector<upgrade::SlotName> images() const;
  ArgumentSet kept() const;
  std::optional<arguments::EnvFile> tried() const;

  // Gives every usual start these arguments. Returns whether that took a change.
  Result<bool> keep(const ArgumentSet& set) const;
  // Gives the next start these arguments, by a script of GRUB or U-Boot, or by systemd-boot.
  Result<> arm_script(const ArgumentSet& set, const std::string& boot) const;
  enum class Firmware : uint8_t { kCounts, kUBoot };
  Result<> arm_entry(const ArgumentSet& set, const std::string& boot, Firmware firmware) const;
  Result<> disarm() const;
  Result<> forget_tried() const { return esp_.remove_tree(arguments::kTriedFile); }

 private:
  std::vector<std::string> names_in(std::string_view directory) const;
  Result<bool> put(std::string_view path, std::string_view bytes) const;
  Result<bool> put_add_ons(std::string_view directory, const std::vector<std::string>& add_ons) const;
  Result<> put_overlays(const ArgumentSet& set) const;
  Result<> copy_image(const upgrade::SlotName& image) const;

  kernel::Beneath esp_;
};

}  // namespace steppe::hardware
