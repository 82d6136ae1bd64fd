#pragma once

#include "agent/fetch/partial_file.h"
#include "init/io/child.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::client {

// Is the agent's hold on the files of one PartialFile, in a directory that has all of them.
class PartialDownload {
 public:
  // Blocks. `key` says what is downloaded, for whom and with which credentials. It fails while another has that key.
  static Result<PartialDownload> claim(const std::string& parent, std::string_view key);

  void offer_to(io::SpawnOptions& child) const;
  // Blocks. Is for the agent to continue the download itself, while no child does. It drops what was not saved.
  Result<PartialFile> open(const Clock& clock) const;
  Result<kernel::Fd> open_for_reading() const { return directory_.open_file(name_); }
  // Where the data is, until move_to() or finish().
  const kernel::Beneath& directory() const { return directory_; }
  const std::string& name() const { return name_; }
  Bytes arrived() const;
  // Blocks. Gives the complete file another name on the same file system. Only finish() may follow.
  Result<> move_to(const kernel::Beneath& directory, const std::string& name) const;

  // Keeps the files only after an error that a later attempt may get past. Then it removes those of other downloads that
  // are a week old, and the oldest while less than a fifth of the disk is free.
  io::Task<void> finish(io::Loop& loop, Result<> outcome) const;

 private:
  PartialDownload(kernel::Beneath directory, std::string name)
      : directory_(std::move(directory)), name_(std::move(name)) {}

  void remove(const std::string& name) const;
  Result<> trim(WallTime now) const;

  kernel::Beneath directory_;
  std::string name_;
  kernel::Fd data_, mark_;
};

}  // namespace steppe::client
