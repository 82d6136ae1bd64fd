#pragma once

#include <any>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "agent/cli/core/input_file.h"
#include "init/base/result.h"

// A cluster's folder, as it is read and as it is written. Paths are relative to it.
namespace steppe::cli::declared {

inline constexpr std::string_view kSharedFile = "cluster.hcl";

// Has the shared file, and those files of the known directories that are no other tool's.
class Folder {
 public:
  // Passes over hidden files and editors' backups. Of a Compose project it lists only one file.
  static Result<Folder> open(std::string root);

  const std::set<std::string>& files() const { return files_; }
  bool has(std::string_view path) const { return files_.contains(std::string(path)); }
  // The files at any depth below `directory` whose names end in `suffix`, sorted.
  std::vector<std::string> below(std::string_view directory, std::string_view suffix) const;

  Result<std::string> read(const std::string& path) const;
  Result<std::string> read_source(const std::string& path) const;  // by read_source_file()
  std::string full_path(std::string_view path) const;

  // The names of the directories in jobs/ and compose/. Those of jobs/ that are no namespaces only sort files.
  std::set<std::string> directories() const;
  std::set<std::string>& namespaces() { return namespaces_; }

  // Where the reader of kSharedFile keeps it, to parse it once.
  std::any& shared_file() { return shared_file_; }

 private:
  std::string root_;
  std::set<std::string> files_;
  std::set<std::string> namespaces_;
  std::any shared_file_;
};

struct Export {
  std::map<std::string, std::string> files;
  std::vector<std::string> blocks;  // of kSharedFile, each with its last newline
  std::vector<std::string> left_out;  // a sentence each
  std::vector<std::string> notes;  // anything else that the owner has to know or do
  bool lacks_job = false;
  bool is_incomplete = false;  // It lacks a job that no flag would bring.
};

bool is_compose_file(std::string_view name);

// A name as one component of a path. Of ASCII, all but letters, digits, '-', '_' and an inner '.' becomes %XX. A long
// name is cut, and gets a digest. So name_of_file() may give another name, but one with the same file.
std::string file_name_of(std::string_view name);
std::string name_of_file(std::string_view component);

}  // namespace steppe::cli::declared
