// A service's volumes, binds, secrets, configs and devices.
#include <algorithm>
#include <filesystem>
#include <format>

#include "agent/compose/bind_places.h"
#include "agent/compose/long_forms.h"
#include "agent/compose/service.h"
#include "agent/model/groups/bound_uploads.h"
#include "agent/model/groups/image_volumes.h"
#include "agent/model/groups/project_tree.h"
#include "init/base/text.h"

namespace steppe::compose {
namespace {

using model::name_for_path;

constexpr size_t kMaxVolumeName = 200, kMaxVariableBytes = 60 << 10;
// A deployment gives a node this long for a seed.
constexpr uint64_t kSeedBytesPerSecond = 2 << 20;

struct Mount {
  const Node& at;
  std::string source, target;
  bool is_read_only = false, is_unfilled = false;
  std::string propagation, subpath;
};

HclBlock& add_volume(Translator& all, Service& service, const Mount& mount, const std::string& name) {
  const bool is_valid = name.size() <= kMaxVolumeName && !name.empty() && name[0] != '.' &&
                        std::ranges::all_of(name, [](unsigned char c) {
                          return std::isalnum(c) != 0 || c == '_' || c == '.' || c == '-';
                        });
  if (!is_valid) all.report.refuse(mount.at, "a volume's name has at most 200 letters, digits and _.-");

  HclBlock& block = service.config.add("mount");
  block.set_text("type", "volume").set_text("source", name).set("target", hcl_config_text(mount.target));
  if (mount.is_read_only) block.set("readonly", "true");
  const bool is_per_instance = name == model::tree_volume(all.project.name);
  service.keeps_data = service.keeps_data || (!mount.is_read_only && !is_per_instance);
  return block;
}

void mount_named_volume(Translator& all, Service& service, const Mount& mount) {
  const Node* declared = all.declared("volumes", mount.source);
  if (declared == nullptr) {
    return all.report.refuse(
        mount.at,
        std::format("declare the volume \"{0}\" below the file's volumes, or write ./{0} for a folder", mount.source));
  }

  if (!all.may_copy(mount.at, *declared)) return;

  Keys keys(declared, all.report);
  const Node* external = keys.take("external");
  const bool is_external = external != nullptr && (external->is_map() || keys.flag("external"));
  std::string name = keys.text("name");
  if (name.empty() && is_external) name = external->is_map() ? external->text_at("name") : mount.source;
  if (name.empty()) name = all.project.name + "_" + mount.source;
  if (is_external)
    all.report.note(
        *external,
        std::format("this is the namespace's volume {} on the project's node; it starts empty if that has none", name));
  (is_external ? all.out.external_volumes : all.out.volumes).insert(name);
  all.volume_names[mount.source] = name;

  if (const Node* driver = keys.scalar("driver"); driver != nullptr && driver->text != "local")
    all.report.refuse(*driver, "there are no volume plugins: write local, with driver_opts for a network share");
  keys.no_effect({{"labels", "volumes have none"}});

  std::vector<std::pair<std::string, std::string>> options;
  for (const Node& entry : keys.pairs("driver_opts"))
    options.emplace_back(entry.key, service.config_value(entry, "volume_" + entry.key));
  HclBlock& settings = add_volume(all, service, mount, name).add("volume_options");
  if (mount.is_unfilled) settings.set("no_copy", "true");
  if (!mount.subpath.empty()) settings.set("subpath", hcl_config_text(mount.subpath));
  if (options.empty()) return;

  const Node& place = *declared->find("driver_opts");
  settings.add("driver_config").set_text("name", "local").set("options", hcl_map(options));
  all.need(service, place, Permission::kPrivileged);
  if (place.text_at("o").contains("bind")) all.need(service, place, Permission::kHostPaths);
}

void add_bind(Translator& all, Service& service, const Mount& mount, const std::string& source) {
  if (source.contains(':') || mount.target.contains(':'))
    all.report.refuse(mount.at, "a bind's paths cannot have a colon");

  std::vector<std::string> options;
  if (mount.is_read_only) options.emplace_back("ro");
  if (!mount.propagation.empty()) options.push_back(mount.propagation);
  service.binds.push_back(
      hcl_config_text(std::format("{}:{}{}{}", source, mount.target, options.empty() ? "" : ":", join(options, ","))));
}

std::string upload_place(const Mount& mount) { return std::string(model::kBoundUploads) + name_for_path(mount.target); }

void mount_upload(Translator& all, Service& service, const Mount& mount, const StorageOptions::Upload& files) {
  HclBlock& artifact = service.files.emplace_back("artifact");
  artifact.set_text("source", files.source).set_text("destination", upload_place(mount));
  if (files.is_file) artifact.set_text("mode", "file").add("options").set_text("archive", "false");
  add_bind(all, service, mount, upload_place(mount));
}

void keep_access_list(const Translator& all, Service& service, const Mount& mount) {
  const std::string place = model::access_list_of(upload_place(mount));
  const auto list = all.options.storage.uploads.find({service.name, place});
  if (list == all.options.storage.uploads.end()) return;

  HclBlock& artifact = service.files.emplace_back("artifact");
  artifact.set_text("source", list->second.source).set_text("destination", place).set_text("mode", "file");
}

void upload(Translator& all, Service& service, const Mount& mount) {
  const std::string path = all.relative(mount.source);
  if (path.contains('?') || path.contains("${"))
    all.report.refuse(mount.at, "rename it: an uploaded path cannot have ? or ${");
  if (!std::ranges::contains(all.out.uploads, path)) all.out.uploads.push_back(path);
  mount_upload(all, service, mount, {path, all.files.is_file(mount.source)});
}

// ---- Binds that live in volumes ----

// Returns the source of the bind's seed, or "".
std::string seed_source(const Translator& all, const Bind& bind) {
  const StorageOptions& storage = all.options.storage;
  if (storage.names_local_files && bind.kind == Bind::Kind::kTree &&
      all.files.kind(bind.local_path) != Files::Kind::kMissing)
    return bind.name;
  return storage.seeds.contains(bind.place) ? storage.seeds.at(bind.place).source : "";
}

void add_seed(const Translator& all, Service& service, const Bind& bind, HclBlock& settings) {
  const std::string source = seed_source(all, bind);
  if (source.empty()) return;

  settings.add("seed").set("path", hcl_config_text(bind.place.path)).set("source", hcl_config_text(source));
  if (const auto seed = all.options.storage.seeds.find(bind.place); seed != all.options.storage.seeds.end())
    service.time_to_health += std::chrono::minutes(seed->second.bytes / kSeedBytesPerSecond / 60);
}

// Returns the mount's `volume_options`. As in Docker, a bind does not get the image's files.
HclBlock& mount_place(Translator& all, Service& service, const Mount& mount, const Bind& bind) {
  all.volume_names[bind.name] = bind.kind == Bind::Kind::kOwnVolume ? bind.place.volume : mount.target;

  HclBlock& settings = add_volume(all, service, mount, bind.place.volume).add("volume_options");
  if (!bind.place.path.empty()) settings.set("subpath", hcl_config_text(bind.place.path));
  add_seed(all, service, bind, settings);
  return settings;
}

bool mounts_at(const Service& service, const std::string& target) {
  const Node* mounts = service.node.find("volumes");
  const auto is_there = [&](const Node& mount) { return mount.text_at("target") == target; };
  return mounts != nullptr && std::ranges::any_of(mounts->items, is_there);
}

// A bind shows the binds that lie in it, also those whose data is in another place.
void mount_with_inner_binds(Translator& all, Service& service, const Mount& mount, const Bind& bind) {
  HclBlock& settings = mount_place(all, service, mount, bind);
  if (bind.kind == Bind::Kind::kOwnVolume) return;

  for (const Bind& inner : binds_below(all, bind)) {
    if ((inner.kind == Bind::Kind::kFolder) != (bind.kind == Bind::Kind::kFolder)) continue;
    if (!all.may_copy(mount.at, mount.at)) return;

    const std::string below = inner.local_path.substr(bind.local_path.size());
    if (inner.place == VolumePath{bind.place.volume, bind.place.path + below}) add_seed(all, service, inner, settings);
    else if (mount.is_read_only)
      all.report.note(mount.at, std::format("{} does not show {}: bind that too", bind.name, inner.name));
    else if (!mounts_at(service, mount.target + below))
      mount_place(all, service, {mount.at, inner.local_path, mount.target + below}, inner);
  }
}

void describe_bind(Translator& all, const Mount& mount, const Bind& bind) {
  const bool is_new_folder =
      bind.kind == Bind::Kind::kFolder && !all.options.storage.bind_volumes.contains(bind.place.volume);
  if (is_new_folder)
    all.report.note(mount.at,
                    std::format("{} becomes storage of the namespace: the volume {}", bind.name, bind.place.volume));
  else all.report.detail(mount.at, std::format("{} is kept in the volume {}", bind.name, bind.place.volume));
  if (!mount.propagation.empty()) all.report.no_effect(mount.at, "mounts propagate only on paths of the node");
  if (bind.kind != Bind::Kind::kTree && !is_new_folder) return;

  const bool has_seed = !seed_source(all, bind).empty();
  if (!bind.meets_writer && (!has_seed || all.files.kind(bind.local_path) == Files::Kind::kEmptyFolder))
    all.report.note(mount.at, std::format("{} is read-only and gets no files, so it will be empty", bind.name));
  else if (!has_seed && std::filesystem::path(bind.name).extension().string().size() > 2)
    all.report.note(mount.at, std::format("{} becomes a folder; if it should be a file, create it first", bind.name));
}

void mount_bind(Translator& all, Service& service, const Mount& mount, Bind& bind) {
  const StorageOptions& storage = all.options.storage;
  const auto uploaded = storage.uploads.find({service.name, upload_place(mount)});
  if (uploaded != storage.uploads.end()) {
    bind.uploads.insert(uploaded->first);
    if (!bind.meets_writer && !bind.name.starts_with('/') && !storage.emptied.contains(bind.local_path)) {
      all.report.note(
          mount.at,
          std::format("{0} has no files here, so it keeps its last upload. -delete {0} empties it", bind.name));
      mount_upload(all, service, mount, uploaded->second);
      return keep_access_list(all, service, mount);
    }
  }

  describe_bind(all, mount, bind);
  mount_with_inner_binds(all, service, mount, bind);
}

// ---- Other mounts ----

void mount_host_path(Translator& all, Service& service, const Mount& mount) {
  const bool is_namespaces = all.options.storage.host_paths != HostPaths::kNode;
  if (is_namespaces && mount.source == "/dev/shm") {
    service.tmpfs.push_back(hcl_config_text(mount.target + ":notmpcopyup" + (mount.is_read_only ? ",ro" : "")));
    return all.report.note(mount.at, "/dev/shm is the service's own, with up to half of the node's memory");
  }

  add_bind(all, service, mount, mount.source);
  if (mount.source == "/dev/null" || mount.source == "/dev/urandom" || mount.source == "/dev/net/tun") return;

  if (is_namespaces) {
    if (model::is_time_zone_file(mount.source)) return all.report.detail(mount.at, "this is a copy of the node's file");
    if (model::is_daemon_socket(mount.source))
      return all.report.note(mount.at,
                             "this is Steppe's read-only socket, which lists the namespace's services on the node");
  }

  all.need(service, mount.at, Permission::kHostPaths);
  all.out.needs.back().text += ", for its path " + mount.source;
  if (mount.propagation.ends_with("shared")) all.need(service, mount.at, Permission::kPrivileged);
  if (mount.source.ends_with("/docker.sock"))
    all.report.note(mount.at, "on a node without Docker, this socket only lists containers and their logs");
}

void mount_tmpfs(Service& service, const Mount& mount, Keys& keys) {
  std::string options = "notmpcopyup,noexec";
  if (const auto size = keys.size("size")) options += std::format(",size={}", size->count);
  if (const auto mode = keys.file_mode("mode")) options += std::format(",mode={:o}", *mode);
  service.tmpfs.push_back(
      hcl_config_text(std::format("{}:{}{}", mount.target, options, mount.is_read_only ? ",ro" : "")));
}

void read_mount(Translator& all, Service& service, const Node& item, bool is_forced_read_only) {
  Keys keys(&item, all.report), bind = keys.below("bind"), volume = keys.below("volume"), tmpfs = keys.below("tmpfs");
  const std::string type = keys.text("type");
  Mount mount{item,
              keys.text("source"),
              keys.text("target"),
              keys.flag("read_only") || is_forced_read_only,
              volume.flag("nocopy"),
              bind.text("propagation")};
  if (mount.propagation.ends_with("private")) mount.propagation.clear();

  keys.no_effect({{"consistency", "it is for macOS"}});
  keys.refuse({{"image", "copy the files into the service's image"}});
  bind.no_effect({{"create_host_path", "a missing folder is always created"},
                  {"recursive", "binds are recursive"},
                  {"selinux", "containers have no SELinux label"}});
  volume.no_effect({{"labels", "volumes have none"}});
  if (type == "volume" && !mount.source.empty()) mount.subpath = volume.text("subpath");
  else volume.refuse({{"subpath", "mount the whole volume, or make a volume for that folder"}});
  if (!mount.target.starts_with('/') || mount.target == "/")
    return all.report.refuse(item, std::format("the target \"{}\" must be an absolute path below /", mount.target));

  if (type == "tmpfs") {
    mount_tmpfs(service, mount, tmpfs);
  } else if (type == "volume" && mount.source.empty()) {
    // Docker keeps an anonymous volume across restarts and updates, and a task's lasts for one start.
    const std::string name = std::format("{}_{}_at_{}", all.project.name, service.name, name_for_path(mount.target));
    all.out.volumes.insert(name);
    add_volume(all, service, mount, name);
  } else if (type == "volume") {
    mount_named_volume(all, service, mount);
  } else if (type != "bind" || mount.source.empty()) {
    all.report.refuse(item, "write type: volume, type: tmpfs, or type: bind with a source");
  } else if (Bind* kept = find_bind(all, mount.source)) {
    mount_bind(all, service, mount, *kept);
  } else if (!is_local_bind(all.project, item)) {
    mount_host_path(all, service, mount);
  } else {
    all.report.detail(item, all.relative(mount.source) + " is uploaded");
    upload(all, service, mount);
  }
}

void read_mounts(Translator& all, Service& service, Keys& keys) {
  std::set<std::string> targets;
  for (const Node& item : keys.list("volumes")) {
    targets.insert(item.text_at("target"));
    read_mount(all, service, item, false);
  }

  for (const Node& item : keys.list("volumes_from")) {
    const bool has_mode = item.text.ends_with(":ro") || item.text.ends_with(":rw");
    const Node* other =
        item.is_scalar() ? all.service_named(item.text.substr(0, item.text.size() - (has_mode ? 3 : 0))) : nullptr;
    const Node* mounts = other == nullptr ? nullptr : other->find("volumes");
    if (mounts != nullptr && !all.may_copy(item, *mounts)) return;

    const auto has_source = [](const Node& mount) { return !mount.text_at("source").empty(); };
    if (mounts == nullptr || other->find("volumes_from") != nullptr ||
        !std::ranges::all_of(mounts->items, has_source)) {
      all.report.refuse(item, "mount a named volume in both services");
      continue;
    }

    service.dependencies.push_back({&item, other->key, "started"});
    for (const Node& mount : mounts->items) {
      if (targets.insert(mount.text_at("target")).second) read_mount(all, service, mount, item.text.ends_with(":ro"));
    }
  }

  for (const Node& item : keys.list("tmpfs")) {
    const std::vector<std::string_view> parts = split(item.text, ':');
    std::string options = "notmpcopyup";
    bool may_execute = false, has_owner = false;
    for (const std::string_view option : split(parts.size() > 1 ? parts[1] : "", ',')) {
      may_execute = may_execute || option == "exec";
      if (option == "ro" || option.starts_with("size=") || option.starts_with("mode="))
        options += std::format(",{}", option);
      else if (option.starts_with("uid=") || option.starts_with("gid="))
        options += std::exchange(has_owner, true) ? "" : ",U";
      else if (!option.empty() && option != "rw" && option != "exec" && option != "noexec" && option != "nosuid" &&
               option != "nodev")
        all.report.no_effect(item, std::format("a tmpfs has no option {}", option));
    }
    service.tmpfs.push_back(hcl_config_text(std::format("{}:{}{}", parts[0], options, may_execute ? "" : ",noexec")));
  }
}

// Returns a template that prints the text, which is stored in the task's variable.
std::string template_of_item(Service& service, const std::string& hint, const std::string& text) {
  const bool is_text = is_utf8(text) && !text.contains('\0');
  const std::string item = service.store(hint, is_text ? text : base64(as_bytes(text)));
  return std::format("{{{{ with nomadVar \"{}\" }}}}{{{{ .{}.Value{} }}}}{{{{ end }}}}", service.variable_path, item,
                     is_text ? "" : " | base64Decode");
}

// Returns the content of a secret, or of a config that is no file.
std::optional<Node> content_of(Translator& all, const Node& declared, Keys& keys) {
  const Node* file = keys.scalar("file");
  const Node* variable = keys.scalar("environment");
  if (const Node* content = keys.scalar("content")) return *content;

  std::optional<std::string> text;
  if (file != nullptr) {
    Result<std::string> read = all.files.read(file->text);
    if (read.ok()) text = *std::move(read);
    else all.report.refuse(*file, read.error().message());
  } else if (variable != nullptr) {
    text = lookup_in(all.project.variables)(variable->text);
    if (!text) all.report.refuse(*variable, std::format("set the variable {} in .env", variable->text));
  } else {
    all.report.refuse(declared, "give it a file or an environment variable; external ones are Swarm's");
  }
  if (!text) return std::nullopt;

  Node out = declared.scalar(*std::move(text));
  out.is_private = true;
  return out;
}

void read_secret_or_config(Translator& all, Service& service, const Node& use, const std::string& section) {
  Keys keys(&use, all.report);
  const bool is_secret = section == "secrets";
  const std::string name = keys.text("source"), written = keys.text("target"),
                    target = written.empty() ? name : written;
  const std::optional<uint32_t> mode = keys.file_mode("mode");
  const std::optional<int64_t> uid = keys.number("uid"), gid = keys.number("gid");
  const Node* declared = all.declared(section, name);
  if (declared == nullptr)
    return all.report.refuse(use, std::format("declare \"{}\" below the file's {}", name, section));

  if (!all.may_copy(use, *declared)) return;

  Keys own(declared, all.report);
  for (const char* key : {"name", "external"}) own.take(key);
  own.no_effect({{"labels", "nothing reads them"}});
  own.refuse({{"driver", "it is for Swarm: give a file"},
              {"driver_opts", "it is for Swarm: give a file"},
              {"template_driver", "it is for Swarm: use ${NAME} in content"}});

  const Mount mount{use, own.text("file"),
                    target.starts_with('/') ? target : (is_secret ? "/run/secrets/" : "/") + target, true};
  if (!is_secret && !mount.source.empty()) {
    if (all.files.kind(mount.source) == Files::Kind::kMissing)
      return all.report.refuse(*declared, std::format("{} does not exist", all.relative(mount.source)));
    if (mode || uid || gid)
      all.report.no_effect(use, "as with Docker, a config from a file has no owner or mode of its own");
    all.report.detail(use, std::format("{} is uploaded", all.relative(mount.source)));
    return upload(all, service, mount);
  }

  const std::optional<Node> content = content_of(all, *declared, own);
  if (!content || !all.may_copy(use, *content)) return;

  const bool is_stored =
      !content->text.empty() && (content->is_private || content->text.contains("{{") || content->text.contains("${"));
  const std::string place = std::format("{}/{}", is_stored ? "secrets" : "local", name_for_path(mount.target));
  // Docker binds a secret's file, which so keeps its owner and mode.
  const Files::Access access = mount.source.empty() ? Files::Access() : all.files.access(mount.source);
  HclBlock& file = service.files.emplace_back("template");
  file.set_text("destination", place)
      .set_text("perms", std::format("{:o}", mode.value_or(access.mode)))
      .set_text("change_mode", "noop");
  if (uid || access.uid != 0) file.set("uid", std::to_string(uid.value_or(access.uid)));
  if (gid || access.gid != 0) file.set("gid", std::to_string(gid.value_or(access.gid)));
  file.set_text("data", is_stored               ? template_of_item(service, "file_" + name, content->text)
                        : content->text.empty() ? "{{ \"\" }}"
                                                : content->text);
  add_bind(all, service, mount, place);
}

void read_devices(Translator& all, Service& service, Keys& service_keys) {
  constexpr std::string_view kPrivileged[] = {"/dev/sd",       "/dev/nvme",    "/dev/vd",     "/dev/mmcblk",
                                              "/dev/disk/",    "/dev/mapper/", "/dev/mem",    "/dev/tpm",
                                              "/dev/watchdog", "/dev/ipmi",    "/dev/console"};
  for (const Node& item : service_keys.list("devices")) {
    Keys keys(&item, all.report);
    const std::string source = keys.text("source"), target = keys.text("target"),
                      permissions = keys.text("permissions");
    if (source.empty()) all.report.refuse(item, "give the device's path");
    if (std::ranges::any_of(kPrivileged, [&](std::string_view start) { return source.starts_with(start); }))
      all.need(service, item, Permission::kPrivileged);

    HclBlock& device = service.config.add("devices").set("host_path", hcl_config_text(source));
    if (!target.empty() && target != source) device.set("container_path", hcl_config_text(target));
    if (!permissions.empty()) device.set_text("cgroup_permissions", permissions);
  }
}

}  // namespace

void bind_node_path(Translator& all, Service& service, const Node& at, const NodePath& path) {
  const Mount mount{at, std::string(path.source), std::string(path.target), path.is_read_only};
  if (!mounts_at(service, mount.target)) mount_host_path(all, service, mount);
}

void read_storage(Translator& all, Service& service, Keys& keys) {
  read_mounts(all, service, keys);
  for (const char* section : {"secrets", "configs"}) {
    for (const Node& use : keys.list(section)) read_secret_or_config(all, service, use, section);
  }
  read_devices(all, service, keys);
  if (!service.binds.empty()) service.config.set("volumes", hcl_list(service.binds));
  if (!service.tmpfs.empty()) service.config.set("tmpfs", hcl_list(service.tmpfs));

  size_t bytes = 0;
  for (const auto& [name, value] : service.items) bytes += name.size() + value.size();
  if (bytes > kMaxVariableBytes)
    all.report.refuse(service.node,
                      "its secrets and variables have more than 60 KiB: bind a large file with :ro instead");
}

}  // namespace steppe::compose
