#include "agent/cli/declared_base/folder.h"

#include <algorithm>
#include <format>

#include "agent/cli/core/ui.h"
#include "agent/cli/declared_base/difference.h"
#include "agent/cli/declared_base/own_files.h"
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
    const std::string path = prefix + name;
    if (prefix.empty() && name != kSharedFile && !is_known_directory(name)) continue;

    if (kind == io::PathKind::kDirectory) {
      STEPPE_TRY_VOID(add_files(root, path + "/", files));
    } else if (prefix.empty() || prefix.starts_with("compose/") || has_our_ending(name)) {
      if (kind != io::PathKind::kFile)
        return {Code::kInvalid, directory + name + " is a broken link, or no regular file: repair or remove it"};

      // What cannot be read is an error of the kind that takes it.
      const bool is_judged = !prefix.empty() && !prefix.starts_with("compose/");
      const auto text = is_judged ? read_input_file(directory + name, kMaxDeclaration, Input::kText) : std::string();
      if (!is_judged || !text.ok() || is_declaration(path, *text)) files.insert(path);
    }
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

Result<std::string> Folder::read(const std::string& path) const {
  return read_input_file(full_path(path), kMaxDeclaration, Input::kText);
}

Result<std::string> Folder::read_source(const std::string& path) const {
  return read_source_file(full_path(path), kMaxDeclaration);
}

std::string Folder::full_path(std::string_view path) const { return std::format("{}/{}", root_, path); }

std::set<std::string> Folder::directories() const {
  std::set<std::string> names;
  for (const std::string& path : files_) {
    const std::vector<std::string_view> parts = split(path, '/');
    if (parts.size() > 2 && (parts[0] == "jobs" || parts[0] == "compose")) names.insert(name_of_file(parts[1]));
  }
  return names;
}

bool is_compose_file(std::string_view name) {
  if (name.starts_with("docker-")) name.remove_prefix(name.find('-') + 1);
  return name == "compose.yaml" || name == "compose.yml";
}

std::string file_name_of(std::string_view name) {
  // A file's name has at most 255 bytes, with its ending.
  constexpr size_t kMaxWhole = 200, kKeptOfLong = 160;
  const bool is_readable = is_utf8(name) && printable(name) == name;

  std::string out, start;
  for (const char c : name) {
    const auto byte = static_cast<unsigned char>(c);
    if ((byte & 0xC0) != 0x80 && out.size() <= kKeptOfLong) start = out;
    out += byte >= 0x80 && is_readable ? std::string(1, c) : percent_encode({&c, 1}, "-._");
  }

  if (out.size() > kMaxWhole) out = std::format("{}-{:.12}", start, digest_of({{"", std::string(name)}}));
  if (out.ends_with('.')) out.replace(out.size() - 1, 1, "%2E");
  if (out.starts_with('.')) out.replace(0, 1, "%2E");
  return out;
}

std::string name_of_file(std::string_view component) { return percent_decode_leniently(component); }

}  // namespace steppe::cli::declared
