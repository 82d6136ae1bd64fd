#pragma once

#include <map>
#include <string>

#include "init/sys/kernel/beneath.h"

namespace steppe::volumes {

// In a volume's top directory while an import runs.
inline constexpr std::string_view kStaging = ".steppe-import";
inline constexpr size_t kMostFiles = 2'000'000;

// Whether a name in the top directory is the volume's data.
inline bool is_volume_data(std::string_view name) { return name != kStaging && name != "lost+found"; }

// What travels with a file beside its content. That includes all extended attributes but those that belong to the node
// or its file system, such as SELinux labels.
struct Attributes {
  kernel::FileInfo info;  // its type, mode, owner and modification time count
  std::map<std::string, std::string> extended = {};
};

// A symbolic link has neither a mode nor extended attributes of its own.
bool same_attributes(const Attributes& a, const Attributes& b);

// Reads and changes the attributes of one file, which it opens once. It follows no link. The calls block.
class FileAttributes {
 public:
  // "." is the directory itself. `tree` outlives the result.
  static Result<FileAttributes> open(const kernel::Beneath& tree, const std::string& path);
  // For a regular file that is open already.
  static Result<FileAttributes> of(const kernel::Beneath& tree, const std::string& path, kernel::Fd file);

  const Attributes& get() const { return present_; }
  // Afterwards get() has what the file system has kept of them.
  Result<> set(const Attributes& wanted);

 private:
  FileAttributes(const kernel::Beneath& tree, std::string path) : tree_(tree), path_(std::move(path)) {}
  Result<> read();

  const kernel::Beneath& tree_;
  std::string path_;
  kernel::Fd file_;  // only of a regular file or a directory
  Attributes present_;
};

// Both block, and follow no link.
Result<Attributes> read_attributes(const kernel::Beneath& tree, const std::string& path);
Result<> write_attributes(const kernel::Beneath& tree, const std::string& path, const Attributes& attributes);

// These block too.
Result<> make_hard_link(const kernel::Beneath& tree, const std::string& existing, const std::string& path);
Result<> make_fifo(const kernel::Beneath& tree, const std::string& path);

}  // namespace steppe::volumes
