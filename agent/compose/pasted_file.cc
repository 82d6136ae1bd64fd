#include "agent/compose/pasted_file.h"

#include <algorithm>
#include <filesystem>
#include <format>

#include "agent/compose/long_forms.h"
#include "init/base/text.h"

namespace steppe::compose {
namespace {

constexpr std::string_view kUseTheCommand = "run `steppe compose up` in the project's folder";
constexpr size_t kMaxFolderName = 255, kMaxPastedBytesRead = 8 << 20;

class PastedFiles final : public Files {
 public:
  PastedFiles(const PastedFile& pasted, const std::string& folder)
      : texts_{{folder + "/compose.yaml", pasted.compose}, {folder + "/.env", pasted.env}} {}

  Result<std::string> read(const std::string& path) override {
    const std::string name = std::filesystem::path(path).filename();
    const auto found = texts_.find(path);
    if (found == texts_.end()) return {Code::kNotFound, std::format("{} is not here: {}", name, kUseTheCommand)};
    if (found->second.size() > kMaxFileSize.count) return {Code::kInvalid, name + " is larger than 1 MiB"};

    bytes_read_ += found->second.size();
    if (bytes_read_ > kMaxPastedBytesRead)
      return {Code::kInvalid, std::format("the project is too large, with each use of {}: {}", name, kUseTheCommand)};
    return found->second;
  }
  Kind kind(const std::string& path) override { return texts_.contains(path) ? Kind::kFile : Kind::kMissing; }

 private:
  const std::map<std::string, std::string> texts_;
  size_t bytes_read_ = 0;
};

// Returns the local paths of the binds that the command line has sent files for.
std::set<std::string> sent_paths(const Translation& translation, const StorageOptions& storage) {
  std::set<std::string> paths;
  for (const Bind& bind : translation.binds) {
    if (bind.meets_writer ? storage.seeds.contains(bind.place) : !bind.uploads.empty()) paths.insert(bind.local_path);
  }
  return paths;
}

// Without the folder, only a writable path with no extension can be taken for data.
void add_unknown_binds(const Node& service, const std::set<std::string>& sent, std::vector<std::string>& refusals) {
  const Node* mounts = service.find("volumes");
  for (size_t i = 0; mounts != nullptr && i < mounts->items.size(); ++i) {
    const Node& mount = mounts->items[i];
    const std::filesystem::path source = mount.text_at("source");
    const bool may_have_files =
        mount.text_at("read_only") == "true" || source.has_extension() || source.filename() == ".env";
    if (mount.find(kLocalMark) != nullptr && may_have_files && !sent.contains(source))
      refusals.push_back(mount.say(std::format("{} must be uploaded: {}", source.filename().string(), kUseTheCommand)));
  }
}

std::string env_text(const std::vector<EnvEntry>& entries) {
  std::string text;
  for (const EnvEntry& entry : entries) text += env_line(entry.name, entry.value);
  return text;
}

bool has_value(const Translation& translation, const std::string& value) {
  const auto has_it = [&](const auto& item) { return item.second.contains(value); };
  return translation.job_text.contains(value) || std::ranges::any_of(translation.variables, [&](const auto& one) {
           return std::ranges::any_of(one.second, has_it);
         });
}

}  // namespace

Result<Translation> translate_pasted(const PastedFile& pasted, const TranslateOptions& recorded) {
  if (pasted.name.size() > kMaxFolderName) return {Code::kInvalid, "the project's name is too long"};
  for (const auto& [place, upload] : recorded.storage.uploads) {
    if (upload.is_writable)
      return {Code::kInvalid, std::format("what {} has written to its uploaded files would be lost: {}, which keeps it",
                                          place.first, kUseTheCommand)};
  }

  std::string name = pasted.name.empty() ? "app" : pasted.name;
  std::erase_if(name, [](char c) { return c == '/' || c == '.'; });
  const LoadOptions options{.working_directory = "/pasted/" + name,
                            .files = {"compose.yaml"},
                            .name = pasted.forces_name ? pasted.name : "",
                            .deployed_tasks = recorded.deployed_tasks};
  PastedFiles files(pasted, options.working_directory);
  STEPPE_TRY(const Project project, load_project(options, files));

  TranslateOptions without_files = recorded;
  without_files.storage.names_local_files = false;
  without_files.is_pasted = true;
  Result<Translation> translated = translate(project, without_files, files);
  const std::set<std::string> sent =
      translated.ok() ? sent_paths(*translated, recorded.storage) : std::set<std::string>();

  std::vector<std::string> refusals;
  for (const Node& service : project.root.find("services")->items) {
    if (const Node* build = service.find("build"))
      refusals.push_back(build->say(std::format("a browser cannot build: {}", kUseTheCommand)));
    add_unknown_binds(service, sent, refusals);
  }
  if (!refusals.empty()) return {Code::kInvalid, join(refusals, "\n")};

  STEPPE_TRY(Translation out, std::move(translated));
  if (!out.uploads.empty())
    return {Code::kInvalid, std::format("{} must be uploaded: {}", out.uploads[0], kUseTheCommand)};
  return out;
}

std::optional<PastedFile> as_pasted_file(const Project& project, const TranslateOptions& options,
                                         const Translation& translation, Files& files) {
  if (project.files.size() != 1) return std::nullopt;

  const std::string file = files.read(project.files[0]).value_or("");
  const auto suffice = [&](const std::vector<EnvEntry>& entries) {
    const Result<Translation> alone = translate_pasted({file, env_text(entries), project.name}, options);
    return alone.ok() && alone->job_text == translation.job_text && alone->variables == translation.variables;
  };
  std::vector<EnvEntry> needed = project.looked_up;
  if (!is_utf8(file) || !suffice(needed)) return std::nullopt;

  // A service whose profile is not active has looked up its entries too.
  for (const EnvEntry& entry : project.looked_up) {
    if (has_value(translation, entry.value)) continue;

    std::vector<EnvEntry> others = needed;
    std::erase_if(others, [&](const EnvEntry& other) { return other.name == entry.name; });
    if (suffice(others)) needed = std::move(others);
  }
  return PastedFile{file, env_text(needed), project.name};
}

}  // namespace steppe::compose
