#include "agent/compose/project.h"

#include <algorithm>
#include <climits>
#include <filesystem>
#include <format>
#include <map>
#include <set>

#include "agent/compose/keys.h"
#include "agent/compose/long_forms.h"
#include "agent/compose/merging.h"
#include "agent/compose/translate.h"
#include "init/base/saved_text.h"
#include "init/base/text.h"

namespace steppe::compose {
namespace {

constexpr int kMaxFilesRead = 200;
constexpr size_t kMaxChain = 16, kMaxServices = 200, kMaxEntries = 1000, kMaxNameBytes = 1024;
constexpr std::string_view kNameVariable = "COMPOSE_PROJECT_NAME";

std::string folder_of(const std::string& path) { return std::filesystem::path(path).parent_path().string(); }

std::string normal_project_name(std::string_view text) {
  std::string out = lower(text);
  std::erase_if(out, [](char c) { return !std::string_view("abcdefghijklmnopqrstuvwxyz0123456789_-").contains(c); });
  return out.substr(std::min(out.find_first_not_of("_-"), out.size()));
}

std::vector<std::string> texts_in(const Node* node) {
  std::vector<std::string> out;
  if (node != nullptr && node->is_scalar()) out.push_back(node->text);
  for (size_t i = 0; node != nullptr && i < node->items.size(); ++i) out.push_back(node->items[i].text);
  return out;
}

Result<> check_entries(const Node& node, size_t limit) {
  if (node.items.size() <= limit) return {};
  return node.error(std::format("it has more than {} entries", limit));
}

// The translation compares each service with each other one, by these keys.
Result<> check_merged_services(const Node& services) {
  STEPPE_TRY_VOID(check_entries(services, kMaxServices));
  for (const Node& service : services.items) {
    STEPPE_TRY_VOID(check_entries(service, kMaxEntries));
    for (const char* key : {"image", "container_name", "network_mode"}) {
      if (service.text_at(key).size() > kMaxNameBytes) return service.find(key)->error("the name is too long");
    }
  }
  return {};
}

class Loader {
 public:
  Loader(const LoadOptions& options, Files& files)
      : options_(options),
        files_(files),
        here_{options.working_directory, std::string(lookup_in(options.environment)("HOME").value_or("/"))} {}

  Result<Project> load() {
    STEPPE_TRY(const std::vector<std::string> paths, find_files());
    out_.directory =
        options_.project_directory.empty() ? folder_of(paths[0]) : here_.resolve(options_.project_directory);
    const std::vector<std::string> env_files = resolved(options_.env_files);
    STEPPE_TRY(out_.variables, variables_of(out_.directory, env_files, options_.environment, &env_entries_));
    STEPPE_TRY_VOID(choose_name(paths));
    out_.files = paths;
    out_.loaded_with = options_;

    STEPPE_TRY(out_.root, load_files(paths, {out_.directory, here_.home}, out_.variables));
    drop_resets(out_.root);
    Node* services = out_.root.find("services");
    STEPPE_TRY_VOID(check_entries(out_.root, kMaxEntries));
    if (services != nullptr) STEPPE_TRY_VOID(check_merged_services(*services));
    if (services == nullptr || services->items.empty()) {
      return {Code::kInvalid,
              shown(paths[0]) + ": it has no services: a Compose file lists them below the key \"services\""};
    }

    apply_profiles(*services);
    if (services->items.empty())
      return services->error("each service has a profile: choose one, as by COMPOSE_PROFILES");
    for (Node& service : services->items) {
      STEPPE_TRY_VOID(resolve_environment(service));
      STEPPE_TRY_VOID(add_pairs_from_files(service, "label_file", "labels"));
    }
    list_looked_up();
    return std::move(out_);
  }

 private:
  std::string shown(const std::string& path) const {
    return path.starts_with(here_.directory + "/") ? path.substr(here_.directory.size() + 1) : path;
  }

  // Also notes each name that is asked for.
  Lookup noting(const Variables& variables) {
    return [this, &variables](std::string_view name) {
      looked_up_.emplace(name);
      return lookup_in(variables)(name);
    };
  }

  std::string variable_in(const Variables& variables, std::string_view name) {
    return std::string(noting(variables)(name).value_or(""));
  }

  void list_looked_up() {
    // The translation looks these up.
    for (const char* section : {"secrets", "configs"}) {
      const Node* declared = out_.root.find(section);
      for (size_t i = 0; declared != nullptr && i < declared->items.size(); ++i)
        looked_up_.insert(declared->items[i].text_at("environment"));
    }

    std::map<std::string, size_t> places;
    for (const EnvEntry& entry : env_entries_) {
      if (!looked_up_.contains(entry.name)) continue;

      const auto [place, is_new] = places.emplace(entry.name, out_.looked_up.size());
      if (is_new) out_.looked_up.push_back(entry);
      else out_.looked_up[place->second] = entry;
    }
  }

  void note(const std::string& text) {
    if (out_.notes.size() < kMaxEntries && noted_.insert(text).second) out_.notes.push_back(text);
  }

  Result<std::string> read(const std::string& path) {
    if (++files_read_ > kMaxFilesRead * 10) return {Code::kInvalid, "the project reads too many files"};
    STEPPE_TRY(const std::string saved, files_.read(path));
    return as_plain_utf8(saved);
  }

  std::string first_file(const std::string& folder, std::initializer_list<const char*> names) {
    for (const char* name : names) {
      if (std::string path = PathBase{folder}.resolve(name); files_.is_file(path)) return path;
    }
    return "";
  }

  std::vector<std::string> resolved(std::vector<std::string> paths) const {
    for (std::string& path : paths) path = here_.resolve(path);
    return paths;
  }

  Result<std::vector<std::string>> find_files() {
    std::vector<std::string> out = resolved(options_.files);
    if (!out.empty()) return out;

    const std::vector<std::string> env_files = resolved(options_.env_files);
    STEPPE_TRY(const Variables variables, variables_of(here_.directory, env_files, options_.environment));
    const std::string listed = variable_in(variables, "COMPOSE_FILE");
    for (const std::string_view path : split(listed, ':')) {
      if (!path.empty()) out.push_back(here_.resolve(path));
    }
    if (!out.empty()) return out;

    for (std::string folder = here_.resolve(options_.project_directory);; folder = folder_of(folder)) {
      const std::string main =
          first_file(folder, {"compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"});
      if (!main.empty()) {
        out = {main, first_file(folder, {"compose.override.yml", "compose.override.yaml", "docker-compose.override.yml",
                                         "docker-compose.override.yaml"})};
        std::erase(out, "");
        return out;
      }
      if (folder == folder_of(folder))
        return {Code::kNotFound, "there is no compose.yaml or docker-compose.yml here or above: name the file with -f"};
    }
  }

  // The variables of `outer` win over those of the files, all of which are added to `entries`.
  Result<Variables> variables_of(const std::string& folder, std::vector<std::string> env_files, const Variables& outer,
                                 std::vector<EnvEntry>* entries = nullptr) {
    if (const std::string usual = first_file(folder, {".env"}); env_files.empty() && !usual.empty())
      env_files.push_back(usual);

    Variables out = outer;
    for (const std::string& path : env_files) {
      STEPPE_TRY(const std::string text, read(path));
      STEPPE_TRY(const EnvFile file, parse_env_file(shown(path), text, lookup_in(out), EnvFormat::kInterpolated));
      for (const std::string& one : file.notes) note(one);

      const auto name = std::make_shared<const std::string>(shown(path));
      for (const EnvEntry& entry : file.entries) {
        STEPPE_TRY_VOID(parsed_.spend({.line = entry.line, .file = name}, entry.value.size()));
        if (!outer.contains(entry.name)) out[entry.name] = entry.value;
        if (entries != nullptr) entries->push_back(entry);
      }
    }
    return out;
  }

  Result<> choose_name(const std::vector<std::string>& paths) {
    out_.name = options_.name.empty() ? variable_in(out_.variables, kNameVariable) : options_.name;
    if (out_.name != normal_project_name(out_.name))
      return {Code::kInvalid,
              "a project's name has lower-case letters, digits, - and _, and begins with a letter or digit"};

    std::string written;
    for (const std::string& path : out_.name.empty() ? paths : std::vector<std::string>()) {
      STEPPE_TRY(const std::string text, read(path));
      STEPPE_TRY(const std::vector<Node> documents, parse_yaml(shown(path), text));
      for (const Node& document : documents) {
        if (!document.text_at("name").empty()) written = document.text_at("name");
      }
    }
    if (out_.name.empty())
      out_.name = normal_project_name(interpolate(written, noting(out_.variables)).value_or(Interpolated()).text);
    out_.is_named_by_folder = out_.name.empty();
    if (out_.name.empty()) out_.name = normal_project_name(std::filesystem::path(out_.directory).filename().string());
    if (out_.name.empty()) return {Code::kInvalid, "the project needs a name: write `name: NAME` in the file"};
    if (out_.name.size() > kMaxNameBytes) return {Code::kInvalid, "the project's name is too long"};

    out_.variables[std::string(kNameVariable)] = out_.name;
    return {};
  }

  Result<> interpolate_tree(Node& node, const Variables& variables) {
    STEPPE_TRY_VOID(check_entries(node, kMaxEntries));
    for (Node& item : node.items) STEPPE_TRY_VOID(interpolate_tree(item, variables));
    if (!node.text.contains('$')) return {};

    Result<Interpolated> done = interpolate(node.text, noting(variables));
    if (!done.ok()) return node.error(done.error().message());
    STEPPE_TRY_VOID(budget_.spend(node, done->text.size() + done->uses.size() * sizeof(VariableUse)));
    for (const std::string& name : done->unset) {
      if (unset_.insert(name).second) note(node.say(std::format("the variable {} is not set, so it is empty", name)));
    }

    done->used.erase(std::string(kNameVariable));
    node.is_private = !done->used.empty();
    node.uses = std::move(done->uses);
    std::erase_if(node.uses, [](const VariableUse& use) { return use.name == kNameVariable; });
    node.written = std::exchange(node.text, std::move(done->text));
    return {};
  }

  // Returns a file's documents, interpolated and in the long forms.
  Result<std::vector<Node>> read_documents(const std::string& path, const PathBase& base, const Variables& variables) {
    if (++compose_files_read_ - std::ssize(out_.files) > kMaxFilesRead)
      return {Code::kInvalid, std::format("the project includes or extends more than {} files", kMaxFilesRead)};
    STEPPE_TRY(const std::string text, read(path));
    STEPPE_TRY(std::vector<Node> documents, parse_yaml(shown(path), text));

    for (Node& document : documents) {
      if (!document.is_map()) return document.error("a Compose file is a mapping with the key \"services\"");
      STEPPE_TRY_VOID(parsed_.spend(document, document));
      std::erase_if(document.items,
                    [](const Node& item) { return item.key.starts_with("x-") && !resembles_own_extension(item.key); });
      STEPPE_TRY_VOID(interpolate_tree(document, variables));

      for (Node& section : document.items) {
        if (!std::ranges::contains(kSections, section.key)) continue;
        if (!section.is_map() && !section.is_null())
          return section.error("this must be a mapping by names, not a list");
        STEPPE_TRY_VOID(check_entries(section, kMaxServices));

        for (Node& entry : section.items) {
          if (section.key == "services") STEPPE_TRY_VOID(lengthen_service(entry, base));
          else if (Node* file = entry.find("file")) file->text = base.resolve(file->text);
          STEPPE_TRY_VOID(budget_.spend(entry, entry));
        }
      }
    }
    return documents;
  }

  // Returns the service with all that it extends. `services` are those of its file, whose paths count from `base`.
  Result<Node> extended(const Node& services, Node service, const PathBase& base, const Variables& variables,
                        size_t depth) {
    const Node* found = service.find("extends");
    if (found == nullptr) return service;

    const Node extends = *found;
    service.erase("extends");
    if (depth == kMaxChain)
      return extends.error(std::format("the services extend each other in a circle, or more than {} times", kMaxChain));

    Node others;
    PathBase other_base = base;
    if (const std::string file = extends.text_at("file"); !file.empty()) {
      const std::string path = base.resolve(file);
      other_base.directory = folder_of(path);
      STEPPE_TRY(std::vector<Node> documents, read_documents(path, other_base, variables).wrap(extends.say(file)));
      Merger merged(Node{});
      for (Node& document : documents) {
        if (Node* more = document.find("services")) merged.add(std::move(*more));
      }
      others = std::move(merged).finish();
    }

    const Node& candidates = extends.text_at("file").empty() ? services : others;
    const std::string name = extends.is_scalar() ? extends.text : extends.text_at("service");
    const Node* parent = candidates.find(name);
    if (parent == nullptr) return extends.error(std::format("there is no service \"{}\" to extend", name));

    STEPPE_TRY_VOID(budget_.spend(extends, *parent));
    STEPPE_TRY(Node out, extended(candidates, *parent, other_base, variables, depth + 1));
    out.key = service.key;
    out.line = service.line;
    out.file = service.file;
    out.path = service.path;

    Merger merged(std::move(out), Merger::Level::kService);
    merged.add(std::move(service));
    return std::move(merged).finish();
  }

  Result<> include(const Node& entry, const PathBase& base, const Variables& outer, Merger& into) {
    std::vector<std::string> paths = texts_in(entry.is_map() ? entry.find("path") : &entry);
    std::vector<std::string> env_files = texts_in(entry.find("env_file"));
    if (paths.empty()) return entry.error("give the path of a Compose file");
    if (paths[0].contains("://")) return entry.error("only local files are read: download it, and give its path");
    for (std::vector<std::string>* list : {&paths, &env_files}) {
      for (std::string& path : *list) path = base.resolve(path);
    }
    if (std::ranges::contains(including_, paths[0])) return entry.error("the files include each other in a circle");
    if (including_.size() > kMaxChain)
      return entry.error(std::format("the chain of included files has more than {}", kMaxChain));

    const std::string written = entry.text_at("project_directory");
    const PathBase own{written.empty() ? folder_of(paths[0]) : base.resolve(written), base.home};
    STEPPE_TRY_VOID(parsed_.spend(entry, outer.size() * sizeof(Variables::value_type)));
    if (own.directory.size() > PATH_MAX) return entry.error("the path is too long");
    STEPPE_TRY(const Variables variables, variables_of(own.directory, env_files, outer));
    STEPPE_TRY(Node included, load_files(paths, own, variables).wrap(entry.say(shown(paths[0]))));

    std::erase_if(included.items, [](const Node& item) { return !std::ranges::contains(kSections, item.key); });
    if (Node* services = included.find("services")) {
      for (Node& service : services->items) STEPPE_TRY_VOID(inherit_variables(service, variables));
    }
    into.add(std::move(included));
    return {};
  }

  // Returns the document with all that it includes, and all that its services extend.
  Result<Node> completed(Node document, const PathBase& base, const Variables& variables) {
    Merger includes(document.derive(Node::Kind::kMap));
    if (Node* entries = document.find("include")) {
      if (!entries->is_list() && !entries->is_null()) return entries->error("this must be a list of paths");
      for (const Node& entry : entries->items) STEPPE_TRY_VOID(include(entry, base, variables, includes));
      document.erase("include");
    }
    Node included = std::move(includes).finish();

    if (Node* services = document.find("services")) {
      Merger both(included.find("services") != nullptr ? *included.find("services") : Node());
      both.add(*services);
      const Node known = std::move(both).finish();
      for (Node& service : services->items) {
        STEPPE_TRY(service, extended(known, service, base, variables, 0));
      }
    }

    Merger whole(std::move(included));
    whole.add(std::move(document));
    return std::move(whole).finish();
  }

  Result<Node> load_files(const std::vector<std::string>& paths, const PathBase& base, const Variables& variables) {
    including_.push_back(paths[0]);
    Merger merged(Node{});
    for (const std::string& path : paths) {
      STEPPE_TRY(std::vector<Node> documents, read_documents(path, base, variables));
      for (Node& document : documents) {
        STEPPE_TRY(Node whole, completed(std::move(document), base, variables));
        merged.add(std::move(whole));
      }
    }
    including_.pop_back();
    return std::move(merged).finish();
  }

  void apply_profiles(Node& services) {
    std::set<std::string> active(options_.profiles.begin(), options_.profiles.end());
    const std::string listed = variable_in(out_.variables, "COMPOSE_PROFILES");
    if (active.empty()) {
      for (const std::string_view name : split(listed, ',')) active.emplace(trim(name));
    }
    for (const Node& service : services.items) {
      if (!std::ranges::contains(options_.services, service.key)) continue;
      for (const std::string& name : texts_in(service.find("profiles"))) active.insert(name);
    }

    std::erase_if(services.items, [&](const Node& service) {
      const std::vector<std::string> own = texts_in(service.find("profiles"));
      const auto is_active = [&](const std::string& name) { return active.contains(name); };
      if (own.empty() || active.contains("*") || std::ranges::any_of(own, is_active)) return false;
      if (options_.deployed_tasks.contains(task_name(service.key))) return false;

      out_.inactive_tasks.insert(task_name(service.key));
      return true;
    });
  }

  // A name without a value takes that of the project's variable.
  Result<> inherit_variables(Node& service, const Variables& variables) {
    Node* build = service.find("build");
    for (Node* pairs : {service.find("environment"), build == nullptr ? nullptr : build->find("args")}) {
      for (size_t i = 0; pairs != nullptr && i < pairs->items.size(); ++i) {
        Node& entry = pairs->items[i];
        const std::optional<std::string_view> value = entry.is_null() ? noting(variables)(entry.key) : std::nullopt;
        if (!value) continue;

        STEPPE_TRY_VOID(budget_.spend(entry, value->size()));
        entry = entry.scalar(std::string(*value));
        entry.is_private = true;
      }
    }
    return {};
  }

  Result<> resolve_environment(Node& service) {
    STEPPE_TRY_VOID(inherit_variables(service, out_.variables));
    return add_pairs_from_files(service, "env_file", "environment");
  }

  Result<> add_pairs_from_files(Node& service, const char* files_key, const char* pairs_key) {
    const Node* list = service.find(files_key);
    if (list == nullptr) return {};
    const Node own = service.find(pairs_key) != nullptr ? *service.find(pairs_key) : list->derive(Node::Kind::kMap);
    if (!own.is_map() && !own.is_null()) return own.error("this must be a mapping, or a list of NAME=value");

    Node all = own.derive(Node::Kind::kMap);
    std::map<std::string, size_t, std::less<>> places, own_places;
    for (size_t i = 0; i < own.items.size(); ++i) own_places.emplace(own.items[i].key, i);

    const auto set = [&](const std::string& name, Node value) -> Node& {
      const auto [place, is_new] = places.emplace(name, all.items.size());
      value.key = name;
      return (is_new ? all.items.emplace_back() : all.items[place->second]) = std::move(value);
    };
    const Lookup lookup = [&](std::string_view name) -> std::optional<std::string_view> {
      if (const auto value = noting(out_.variables)(name)) return value;

      const Node* known = nullptr;
      if (const auto place = places.find(name); place != places.end()) known = &all.items[place->second];
      if (const auto place = own_places.find(name); place != own_places.end()) known = &own.items[place->second];
      if (known == nullptr || known->is_null()) return std::nullopt;
      return known->text;
    };

    for (const Node& entry : list->items) {
      const std::string path = entry.text_at("path");
      if (!files_.is_file(path) && entry.text_at("required") == "false") continue;

      STEPPE_TRY(const std::string text, read(path).wrap(entry.say("create the file, or write `required: false`")));
      const EnvFormat format = entry.text_at("format") == "raw" ? EnvFormat::kRaw : EnvFormat::kInterpolated;
      STEPPE_TRY(const EnvFile file, parse_env_file(shown(path), text, lookup, format));
      if (file.entries.size() > kMaxEntries)
        return entry.error(std::format("it has more than {} entries", kMaxEntries));
      for (const std::string& one : file.notes) note(one);
      for (const EnvEntry& pair : file.entries) {
        if (path == PathBase{out_.directory}.resolve(".env")) looked_up_.insert(pair.name);
        Node& value = set(pair.name, entry.scalar(pair.value));
        value.is_private = true;
        STEPPE_TRY_VOID(budget_.spend(entry, value));
      }
    }

    for (const Node& entry : own.items) set(entry.key, entry);
    service.erase(files_key);
    service.set(pairs_key, std::move(all));
    return {};
  }

  static constexpr std::string_view kSections[] = {"services", "volumes", "networks", "secrets", "configs"};

  const LoadOptions& options_;
  Files& files_;
  const PathBase here_;
  Project out_;
  std::vector<std::string> including_;
  std::vector<EnvEntry> env_entries_;
  std::set<std::string> unset_, noted_, looked_up_;
  int files_read_ = 0, compose_files_read_ = 0;
  CopyBudget budget_;
  CopyBudget parsed_;  // A project can name one file many times.
};

}  // namespace

Result<Project> load_project(const LoadOptions& options, Files& files) { return Loader(options, files).load(); }

}  // namespace steppe::compose
