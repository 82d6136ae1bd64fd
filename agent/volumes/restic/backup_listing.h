#pragma once

#include "agent/volumes/restic/program.h"

// Reads the names and sizes of a backup's files, which may be too many to hold.
namespace steppe::restic {

struct ListedFile {
  std::string path;  // begins with a slash; restic has replaced each byte that is not UTF-8 by U+FFFD
  uint64_t bytes = 0;
};
using FileVisitor = std::function<Result<>(const ListedFile&)>;

// Reads one line of `ls --json`, and calls `visit` if it is of a regular file.
Result<> read_listed_file(std::string_view line, const FileVisitor& visit);
// Calls `visit` for each regular file. All files below a directory come in a row. Loop thread.
io::Task<Result<>> list_backup(io::Loop& loop, Runner run, std::string id, FileVisitor visit);

}  // namespace steppe::restic
