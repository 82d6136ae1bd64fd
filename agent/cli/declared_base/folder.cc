#include "agent/cli/declared_base/folder.h"

#include <algorithm>
#include <cctype>
#include <format>

#include "agent/lib/url/percent_encoding.h"
#include "init/base/text.h"
#include "init/io/path_file.h"

namespace steppe::cli::declared {
namespace {

constexpr int kMaxDepth = 24;
constexpr size_t kMaxFiles = 200'000;
constexpr Bytes kMaxDeclaration = Bytes::mib(16);

bool is_ignored(std::string_view name) {
  constexpr std::string_view kBackups[] = {"~", "#", ".bak", ".orig", ".rej", ".swp", ".tmp", ":Zone.Identifier"};
  return name.starts_with('.') ||
         std::ranges::any_of(kBackups, [&](std::string_view ending) { return name.ends_with(ending); });
}

// The root of a repository often has JSON and YAML of other tools.
bool looks_like_declaration(std::string_view path) {
  const std::string name = lower(path.substr(path.rfind('/') + 1));
  if (name.contains(".hcl") || name.contains(".nomad")) return true;

  const bool is_data = name.ends_with(".json") || name.ends_with(".yaml") || name.ends_with(".yml");
  return is_data && (path.contains('/') || name.contains("compose") || name.starts_with("cluster."));
}

// `prefix` is empty or ends in a slash.
Result<> add_files(const std::string& root, const std::string& prefix, std::set<std::string>& files) {
  const std::string directory = std::format("{}/{}", root, prefix);
  if (std::ranges::count(prefix, '/') > kMaxDepth || files.size() > kMaxFiles)
    return {Code::kExhausted, directory + ": the folder is too deep or has too many files: look for a loop of links"};
  STEPPE_TRY(const std::vector<std::string> names, io::list_path(directory));

  // The rest of a project's folder is the project's, and may be data that only a container's user can read.
  const auto compose_file = std::ranges::find_if(names, is_compose_file);
  if (prefix.starts_with("compose/") && prefix != "compose/" && compose_file != names.end()) {
    files.insert(prefix + *compose_file);
    return {};
  }

  for (const std::string& name : names) {
    if (is_ignored(name)) continue;

    const io::PathKind kind = io::kind_of_path(directory + name);
    if (kind == io::PathKind::kDirectory) STEPPE_TRY_VOID(add_files(root, prefix + name + "/", files));
    else if (kind == io::PathKind::kFile) files.insert(prefix + name);
    else return {Code::kInvalid, directory + name + " is a broken link, or no regular file: repair or remove it"};
  }
  return {};
}

}  // namespace

Result<Folder> Folder::open(std::string root) {
  while (root.size() > 1 && root.ends_with('/')) root.pop_back();
  if (io::kind_of_path(root) != io::PathKind::kDirectory)
    return {Code::kNotFound, std::format("\"{}\" is not a folder", root)};

  Folder folder;
  folder.root_ = std::move(root);
  STEPPE_TRY_VOID(add_files(folder.root_, "", folder.files_));
  return folder;
}

std::vector<std::string> Folder::below(std::string_view directory, std::string_view suffix) const {
  const std::string prefix = std::format("{}/", directory);
  std::vector<std::string> found;
  for (auto file = files_.lower_bound(prefix); file != files_.end() && file->starts_with(prefix); ++file) {
    if (file->ends_with(suffix)) found.push_back(*file);
  }
  return found;
}

Result<std::string> Folder::read(const std::string& path) {
  return read_input_file(take(path), kMaxDeclaration, Input::kText);
}

Result<std::string> Folder::read_source(const std::string& path) {
  return read_source_file(take(path), kMaxDeclaration);
}

std::string Folder::take(const std::string& path) {
  taken_.insert(path);
  return full_path(path);
}

std::string Folder::full_path(std::string_view path) const { return std::format("{}/{}", root_, path); }

std::vector<std::string> Folder::unread_declarations() const {
  std::vector<std::string> unread;
  for (const std::string& path : files_) {
    if (!taken_.contains(path) && looks_like_declaration(path)) unread.push_back(path);
  }
  return unread;
}

bool is_compose_file(std::string_view name) {
  if (name.starts_with("docker-")) name.remove_prefix(name.find('-') + 1);
  return name == "compose.yaml" || name == "compose.yml";
}

std::string file_name_of(std::string_view name) {
  std::string out = percent_encode(name, "-._");
  if (out.ends_with('.')) out.replace(out.size() - 1, 1, "%2E");
  if (out.starts_with('.')) out.replace(0, 1, "%2E");
  return out;
}

std::string name_of_file(std::string_view component) { return percent_decode_leniently(component); }

}  // namespace steppe::cli::declared
