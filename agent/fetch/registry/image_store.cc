#include "agent/fetch/registry/image_store.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <format>
#include <map>
#include <set>

#include "agent/fetch/registry/layer_unpack.h"
#include "agent/fetch/registry/reference.h"
#include "init/base/or_default.h"
#include "init/sys/bulk/tree_sync.h"
#include "init/sys/kernel/file_access.h"

namespace steppe::registry {
namespace {

using kernel::Beneath;

constexpr const char* kLeftSuffix = ".left";
constexpr Duration kWayBackWithoutInstance = std::chrono::days(1);

std::string record_path(const std::string& name, const std::string& scope) {
  return "images/" + digest_of(scope + "\n" + name).substr(7);
}
std::string use_name(std::string_view alloc_id, std::string_view task) {
  return std::format("{}.{}", alloc_id, digest_of(task).substr(7, 16));
}
std::string layer_directory(const std::string& diff_id) { return "layers/" + diff_id.substr(7); }
std::string grant_name(const std::string& scope) { return scope.empty() ? "for" : "for-" + scope; }

Result<Stored> read_stored(const Beneath& root, const std::string& path) {
  STEPPE_TRY(const std::string text, root.read(path, Bytes::mib(16)));
  return Stored::decode(text);
}

bool granted(const Beneath& root, const std::string& diff_id, const std::string& scope) {
  const std::string directory = layer_directory(diff_id) + "/";
  return root.stat(directory + grant_name("")).ok() ||
         (!scope.empty() && root.stat(directory + grant_name(scope)).ok());
}

Result<> sync_directory(const Beneath& root, const std::string& path) {
  STEPPE_TRY(const kernel::Fd fd, root.open(path, O_RDONLY | O_DIRECTORY));
  return ::fsync(fd.get()) == 0 ? Result<>() : Error::from_errno(errno, "sync " + path);
}

void note_use(const Beneath& root, const Stored& stored) {
  (void)::utimensat(root.fd(), record_path(stored.name, stored.scope).c_str(), nullptr, 0);
}

// The records of one directory, by file name. One that cannot be read now may still be in use: that is an error.
Result<std::vector<std::pair<std::string, Stored>>> read_all_stored(const Beneath& root, const std::string& directory) {
  std::vector<std::pair<std::string, Stored>> out;
  STEPPE_TRY(const auto entries, root.list(directory));
  for (const kernel::DirectoryEntry& entry : entries) {
    std::string path = directory + "/" + entry.name;
    auto stored = read_stored(root, path);
    if (stored.ok()) out.emplace_back(std::move(path), *std::move(stored));
    else if (stored.error().code() != Code::kCorrupt && stored.error().code() != Code::kNotFound) return stored.error();
  }
  return out;
}

// Those of running tasks, and those that a node may go back to.
Result<std::vector<std::pair<std::string, Stored>>> read_held(const Beneath& root) {
  STEPPE_TRY(auto held, read_all_stored(root, "uses"));
  if (!root.stat("way-back").ok()) return held;

  STEPPE_TRY(const auto ways_back, read_all_stored(root, "way-back"));
  held.insert(held.end(), ways_back.begin(), ways_back.end());
  return held;
}

// Returns the texts of the allocations' records, by the names that they have in way-back/.
std::map<std::string, std::string> records_of_instances(const Beneath& root, const std::string& directory,
                                                        const std::map<std::string, std::string>& allocs) {
  std::map<std::string, std::string> instances, records;
  for (const auto& [instance, alloc_id] : allocs) instances[alloc_id] = instance;

  for (const kernel::DirectoryEntry& entry : or_default(root.list(directory))) {
    const size_t dot = entry.name.find('.');
    const auto found = instances.find(entry.name.substr(0, dot));
    if (dot == 0 || dot == std::string::npos || found == instances.end()) continue;

    Result<std::string> text = root.read(directory + entry.name, Bytes::mib(16));
    if (text.ok()) records[found->second + entry.name.substr(dot)] = *std::move(text);
  }
  return records;
}

std::set<std::string> instances_in(const std::map<std::string, std::string>& records) {
  std::set<std::string> instances;
  for (const auto& [name, text] : records) instances.insert(name.substr(0, name.find('.')));
  return instances;
}

bool is_whole(const Beneath& root, const Stored& stored) {
  const auto present = [&](const Layer& layer) { return granted(root, layer.diff_id, stored.scope); };
  return std::ranges::all_of(stored.image.layers, present);
}

bool also_goes_by(const Stored& stored, const std::string& name) {
  const size_t at = name.find('@');
  if (at == std::string::npos) return stored.tag == name;
  return stored.image.digest == name.substr(at + 1) &&
         stored.name.substr(0, stored.name.rfind(':')) == name.substr(0, at);
}

std::optional<Stored> find_by_other_name(const Beneath& root, const std::string& name, const std::string& space) {
  std::optional<Stored> found;
  int64_t last_use = 0;
  for (const auto& [path, stored] : or_default(read_all_stored(root, "images"))) {
    if ((!stored.scope.empty() && stored.scope != space) || !also_goes_by(stored, name)) continue;

    const int64_t used = or_default(root.stat(path)).modified_ns;
    if ((found && used <= last_use) || !is_whole(root, stored)) continue;
    found = stored;
    last_use = used;
  }
  return found;
}

}  // namespace

std::string Stored::encode() const {
  std::string text;
  json::Writer out(&text);
  out.begin_object();
  write_number(out, "version", 1);
  write_text(out, "name", name);
  write_text(out, "scope", scope);
  write_number(out, "from_docker", from_docker ? 1 : 0);
  if (!tag.empty()) write_text(out, "tag", tag);
  image.write(out);
  out.end_object();
  return text;
}

Result<Stored> Stored::decode(std::string_view text) {
  const Result<Document> parsed = Document::parse(text);
  if (!parsed.ok()) return {Code::kCorrupt, "the image's record is damaged"};

  const Document& in = *parsed;
  if (number_at(in, "version") > 1) return {Code::kUnsupported, "a newer release wrote this image's record"};
  auto image = Image::read(in);
  if (!image.ok()) return {Code::kCorrupt, "the image's record is damaged"};
  return Stored{in.first("name"), in.first("scope"), number_at(in, "from_docker") != 0, *std::move(image),
                in.first("tag")};
}

ImageStore::ImageStore(std::string path) : path_(std::move(path)) {
  // What cannot be removed now is in nobody's way, and the next agent tries again.
  if (const auto root = Beneath::at(path_); root.ok()) (void)root->remove_tree("tmp");
}

Result<Beneath> ImageStore::open_for_writing() const {
  auto root = Beneath::at(path_);
  if (root.ok() && root->stat("tmp").ok()) return root;
  std::error_code ignored;  // opening it says what is wrong
  std::filesystem::create_directories(path_, ignored);
  STEPPE_TRY(Beneath made, Beneath::at(path_));
  // Images hold set-id programs, which no user of the host may reach.
  for (const char* name : {"layers", "images", "uses", "tmp"}) STEPPE_TRY_VOID(made.make_directories(name, 0700));
  return made;
}

std::optional<Stored> ImageStore::find(const std::string& name, const std::string& space) const {
  const auto root = Beneath::at(path_);
  if (!root.ok()) return std::nullopt;
  for (const std::string& scope : {space, std::string()}) {
    auto stored = read_stored(*root, record_path(name, scope));
    if (stored.ok() && is_whole(*root, *stored)) return *std::move(stored);
  }
  return find_by_other_name(*root, name, space);
}

Result<> ImageStore::keep(const Stored& stored) {
  STEPPE_TRY(const Beneath root, open_for_writing());
  const std::string path = record_path(stored.name, stored.scope), text = stored.encode();
  if (root.read(path, Bytes::mib(16)).value_or("") == text) return {};
  return root.write(path, as_bytes(text), 0600, Beneath::Sync::kYes);
}

void ImageStore::forget(const std::string& name, const std::string& scope) {
  const auto root = Beneath::at(path_);
  if (!root.ok()) return;

  (void)root->remove_tree(record_path(name, scope));
  for (auto& [path, stored] : or_default(read_all_stored(*root, "images"))) {
    if (stored.tag != name || stored.scope != scope) continue;
    stored.tag.clear();
    (void)keep(stored);
  }
}

Result<std::vector<Layer>> ImageStore::use(const Stored& stored, std::string_view alloc_id, std::string_view task) {
  STEPPE_TRY(const Beneath root, open_for_writing());
  const std::lock_guard lock(mutex_);
  const std::string path = "uses/" + use_name(alloc_id, task);
  STEPPE_TRY_VOID(root.write(path, as_bytes(stored.encode()), 0600));
  note_use(root, stored);
  std::vector<Layer> missing;
  for (const Layer& layer : stored.image.layers) {
    if (!granted(root, layer.diff_id, stored.scope)) missing.push_back(layer);
  }
  return missing;
}

Result<> ImageStore::release(const std::function<bool(std::string_view alloc_id)>& over) {
  const auto root = Beneath::at(path_);
  if (!root.ok() || !root->stat("uses").ok()) return {};
  STEPPE_TRY(const auto entries, root->list("uses"));
  for (const kernel::DirectoryEntry& entry : entries) {
    // A name with a dot in front is a record that is being written.
    if (entry.name.starts_with('.') || !over(entry.name.substr(0, entry.name.find('.')))) continue;
    if (const auto stored = read_stored(*root, "uses/" + entry.name); stored.ok()) note_use(*root, *stored);
    // On a full disk the record is only removed.
    if (root->make_directories("ended", 0700).ok())
      (void)root->move("uses/" + entry.name, *root, "ended/" + entry.name);
    STEPPE_TRY_VOID(root->remove_tree("uses/" + entry.name));
  }
  return {};
}

Result<Stored> ImageStore::image_of(std::string_view alloc_id, std::string_view task) const {
  STEPPE_TRY(const Beneath root, Beneath::at(path_));
  Result<Stored> used = read_stored(root, "uses/" + use_name(alloc_id, task));
  return used.ok() ? used : read_stored(root, "ended/" + use_name(alloc_id, task));
}

Result<> ImageStore::forget_ended(const std::function<bool(std::string_view alloc_id)>& known) {
  const auto ended = Beneath::at(path_ + "/ended");
  if (!ended.ok()) return {};

  STEPPE_TRY(const auto entries, ended->list(""));
  for (const kernel::DirectoryEntry& entry : entries) {
    if (!known(entry.name.substr(0, entry.name.find('.')))) STEPPE_TRY_VOID(ended->remove_tree(entry.name));
  }
  return {};
}

Result<> ImageStore::keep_ways_back(const std::map<std::string, std::string>& allocs, WallTime now) {
  const auto root = Beneath::at(path_);
  if (!root.ok() || !root->stat("uses").ok()) return {};
  const std::lock_guard lock(mutex_);
  STEPPE_TRY_VOID(root->make_directories("way-back", 0700));
  STEPPE_TRY(const Beneath kept, root->sub("way-back"));

  std::map<std::string, std::string> wanted = records_of_instances(*root, "uses/", allocs);
  const std::set<std::string> running = instances_in(wanted);
  wanted.merge(records_of_instances(*root, "ended/", allocs));
  const std::set<std::string> renewed = instances_in(wanted);

  STEPPE_TRY(const auto entries, kept.list(""));
  std::vector<std::string> unwanted;
  for (const kernel::DirectoryEntry& entry : entries) {
    const std::string instance = entry.name.substr(0, entry.name.find('.')), mark = instance + kLeftSuffix;
    const Result<kernel::FileInfo> left = kept.stat(mark);
    if (allocs.contains(instance) && !running.contains(instance)) wanted[mark] = "";

    const bool lingers = left.ok() && now - WallTime{left->modified_ns} < kWayBackWithoutInstance;
    const bool stays = renewed.contains(instance) ? wanted.contains(entry.name) : allocs.contains(instance) || lingers;
    if (!stays) unwanted.push_back(entry.name);
  }
  for (const std::string& instance : renewed) {
    if (!running.contains(instance)) wanted[instance + kLeftSuffix] = "";
  }

  for (const auto& [name, text] : wanted) {
    const Result<std::string> there = kept.read(name, Bytes::mib(16));
    if (!there.ok() || *there != text) STEPPE_TRY_VOID(kept.write(name, as_bytes(text), 0600));
  }
  for (const std::string& name : unwanted) STEPPE_TRY_VOID(kept.remove_tree(name));
  return {};
}

Result<std::vector<ImageStore::Listed>> ImageStore::list() const {
  std::vector<Listed> out;
  const auto root = Beneath::at(path_);
  if (!root.ok() || !root->stat("uses").ok()) return out;

  std::map<std::tuple<std::string, std::string, std::string>, Listed> found;
  for (const std::string directory : {"images", "uses"}) {
    STEPPE_TRY(const auto records, read_all_stored(*root, directory));
    for (const auto& [path, stored] : records) {
      Listed& image =
          found.try_emplace({stored.shown_name(), stored.scope, stored.image.id}, Listed{stored, {}}).first->second;
      image.last_used = std::max(image.last_used, WallTime{or_default(root->stat(path)).modified_ns});
      if (directory == "uses") ++image.tasks;
    }
  }

  out.reserve(found.size());
  for (auto& [key, image] : found) out.push_back(std::move(image));
  return out;
}

bool ImageStore::has_layer(const std::string& diff_id, const std::string& scope) const {
  const auto root = Beneath::at(path_);
  return root.ok() && granted(*root, diff_id, scope);
}

std::string ImageStore::layer_path(const std::string& diff_id) const {
  return std::format("{}/{}/root", path_, layer_directory(diff_id));
}

Result<ImageStore::Staging> ImageStore::stage() {
  STEPPE_TRY(const Beneath root, open_for_writing());
  Staging out{.name = std::format("tmp/{}", ++serial_)};
  STEPPE_TRY_VOID(root.remove_tree(out.name));
  STEPPE_TRY_VOID(root.make_directories(out.name + "/root", 0755));
  STEPPE_TRY(out.root, root.open(out.name + "/root", O_RDONLY | O_DIRECTORY));
  return out;
}

Result<> ImageStore::commit(const Staging& staging, const std::string& diff_id, const std::string& scope,
                            const std::vector<std::string>& opaque) {
  STEPPE_TRY(const Beneath root, open_for_writing());
  const std::string directory = layer_directory(diff_id);
  // Another namespace may have brought the same layer: then this copy was only the proof.
  if (!root.stat(directory).ok()) {
    for (const std::string& path : opaque) STEPPE_TRY_VOID(mark_opaque(staging.root, path));
    STEPPE_TRY(const Beneath staged, root.sub(staging.name));
    STEPPE_TRY_VOID(bulk::sync_tree(staged));
    STEPPE_TRY_VOID(root.move(staging.name, root, directory));
    STEPPE_TRY_VOID(sync_directory(root, "layers"));
  }
  STEPPE_TRY_VOID(root.open(directory + "/" + grant_name(scope), O_WRONLY | O_CREAT, 0600));
  return sync_directory(root, directory);
}

Result<> ImageStore::discard(const Staging& staging) {
  STEPPE_TRY(const Beneath root, Beneath::at(path_));
  return root.remove_tree(staging.name);
}

Result<> ImageStore::remove_unreferenced_layers(const Beneath& root) {
  std::vector<std::string> doomed;
  {
    const std::lock_guard lock(mutex_);
    std::set<std::string> needed;
    STEPPE_TRY(const auto held, read_held(root));
    STEPPE_TRY(const auto named, read_all_stored(root, "images"));
    for (const auto* records : {&held, &named}) {
      for (const auto& [path, stored] : *records) {
        for (const Layer& layer : stored.image.layers) needed.insert(layer.diff_id.substr(7));
      }
    }
    STEPPE_TRY(const auto layers, root.list("layers"));
    for (const kernel::DirectoryEntry& layer : layers) {
      if (needed.contains(layer.name)) continue;
      doomed.push_back(std::format("tmp/{}", ++serial_));
      STEPPE_TRY_VOID(root.move("layers/" + layer.name, root, doomed.back()));
    }
  }
  // A layer has lost its name on the disk before it loses its first file.
  if (!doomed.empty()) STEPPE_TRY_VOID(sync_directory(root, "layers"));
  for (const std::string& path : doomed) STEPPE_TRY_VOID(root.remove_tree(path));
  return {};
}

Result<std::vector<std::string>> ImageStore::collect(double threshold, WallTime used_before) {
  std::vector<std::string> removed;
  if (const auto there = Beneath::at(path_); !there.ok() || !there->stat("layers").ok()) return removed;
  STEPPE_TRY(const Beneath root, open_for_writing());
  STEPPE_TRY(const kernel::Fd top, root.open_directory("."));
  const auto short_of_room = [&] {
    const kernel::FileSystemUsage disk = or_default(kernel::file_system_usage(top));
    return std::max(disk.used_percent, disk.inodes_used_percent) > threshold;
  };
  if (!short_of_room()) return removed;
  STEPPE_TRY_VOID(remove_unreferenced_layers(root));
  STEPPE_TRY(const auto uses, read_held(root));
  STEPPE_TRY(const auto images, read_all_stored(root, "images"));
  std::set<std::string> in_use;
  for (const auto& [path, stored] : uses) in_use.insert(stored.image.id);
  std::multimap<int64_t, const std::pair<std::string, Stored>*> unused;
  for (const auto& record : images) {
    const int64_t used = or_default(root.stat(record.first)).modified_ns;
    if (!in_use.contains(record.second.image.id) && used < used_before.unix_ns) unused.emplace(used, &record);
  }
  for (const auto& [used, record] : unused) {
    if (!short_of_room()) break;
    STEPPE_TRY_VOID(root.remove_tree(record->first));
    STEPPE_TRY_VOID(remove_unreferenced_layers(root));
    removed.push_back(record->second.name);
  }
  return removed;
}

}  // namespace steppe::registry
