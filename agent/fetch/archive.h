#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "init/archive/entries.h"
#include "init/base/bytes.h"
#include "init/base/result.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::client {

// Where an archive's entries go. Paths are relative, without "." and "..".
class ArchiveSink {
 public:
  virtual ~ArchiveSink() = default;
  virtual Result<> directory(const std::string& path, uint32_t mode) = 0;
  virtual Result<> begin_file(const std::string& path, uint32_t mode) = 0;
  virtual Result<> data(ByteView bytes) = 0;
  virtual Result<> end_file() = 0;
  virtual Result<> symlink(const std::string& path, const std::string& target) = 0;
  virtual Result<> hard_link(const std::string& path, const std::string& existing) = 0;
  // An entry that is not unpacked: what it is and why not.
  virtual void leave_out(std::string /*what*/) {}
};

// Into a directory, by descriptor, at most `limit` bytes of content. Set-id bits are dropped; a hard link becomes a copy.
// undo() removes what was not there before; of what was, a file that the archive replaces is gone.
class DirectorySink final : public ArchiveSink {
 public:
  explicit DirectorySink(const kernel::Beneath& into, Bytes limit) : into_(into), left_(limit) {}
  Result<> directory(const std::string& path, uint32_t mode) override;
  Result<> begin_file(const std::string& path, uint32_t mode) override;
  Result<> data(ByteView bytes) override;
  Result<> end_file() override;
  Result<> symlink(const std::string& path, const std::string& target) override;
  Result<> hard_link(const std::string& path, const std::string& existing) override;
  void leave_out(std::string what) override;
  void undo();
  // The first few of what was left out, and how many more.
  std::vector<std::string> notes() const;

 private:
  Result<> make_parents(const std::string& path);
  void note(std::string_view path);
  const kernel::Beneath& into_;
  Bytes left_;
  std::set<std::string, std::less<>> made_;  // the outermost names that were not there; as many as the archive has entries
  kernel::Fd file_;
  std::vector<std::string> left_out_;
  size_t left_out_count_ = 0;
};

// Unpacks regular files, directories, symbolic and hard links; absolute names as if they were relative. Left out: links
// whose target lies outside, devices and FIFOs. Refused: names with ".." (kDenied); a cut or damaged archive (kCorrupt);
// more than the limits allow (kExhausted), or more directories that only names imply than there may be entries. What was
// unpacked before the refusal is there: the caller removes it.
Result<> unpack_tar(archive::ByteSource& from, ArchiveSink& to, const archive::Limits& limits);
Result<> unpack_zip(archive::RandomSource& from, ArchiveSink& to, const archive::Limits& limits);

// Whether the link `path` -> `target` stays inside, going by the names alone.
bool link_stays_inside(std::string_view path, std::string_view target);

}  // namespace steppe::client
