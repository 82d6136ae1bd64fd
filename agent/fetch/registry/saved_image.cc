#include "agent/fetch/registry/saved_image.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <format>
#include <map>
#include <set>

#include "agent/schema/codec.h"
#include "agent/schema/registry.pb.h"
#include "init/archive/entries.h"
#include "init/base/text.h"
#include "init/sys/kernel/file_access.h"

namespace steppe::registry {
namespace {

// Where each file of the archive lies.
class Contents final : public archive::TarSink {
 public:
  explicit Contents(const kernel::Fd& archive) : archive_(archive) {}

  Result<> begin(const archive::TarEntry& entry) override {
    if (entry.type == '0') files_[entry.name] = {.size = entry.size, .offset = entry.offset};
    // A layer that occurs twice is stored once.
    if (entry.type == '2')
      links_[entry.name] = (std::filesystem::path(entry.name).parent_path() / entry.link).lexically_normal();
    return {};
  }
  Result<> data(ByteView) override { return {}; }
  Result<> hole(uint64_t) override { return {Code::kUnsupported, "a saved image has no sparse files"}; }
  Result<> end(const archive::TarEntry&) override { return {}; }

  Result<Layer> find(const std::string& name) const {
    const auto link = links_.find(name);
    const auto file = files_.find(link == links_.end() ? name : link->second);
    if (file == files_.end())
      return {Code::kInvalid, std::format("the archive has no {:.100}: is it a saved image?", name)};
    return file->second;
  }
  Result<std::string> read(const std::string& name) const {
    STEPPE_TRY(const Layer place, find(name));
    if (place.size > kMaxDocument.count) return {Code::kInvalid, std::format("{:.100} is larger than 4 MiB", name)};
    std::string text(place.size, '\0');
    STEPPE_TRY_VOID(kernel::read_at(archive_, place.offset, std::as_writable_bytes(std::span(text))));
    return text;
  }
  std::map<std::string, Layer> all() const {
    std::map<std::string, Layer> places = files_;
    for (const auto& [name, target] : links_) {
      if (files_.contains(target)) places[name] = files_.at(target);
    }
    return places;
  }

 private:
  const kernel::Fd& archive_;
  std::map<std::string, Layer> files_;
  std::map<std::string, std::string> links_;
};

Result<Contents> contents_of(const kernel::Fd& archive) {
  FileSource source(archive, 0, UINT64_MAX);
  Contents contents(archive);
  STEPPE_TRY_VOID(archive::read_tar(source, contents, {Bytes::gib(1024), 20'000}));
  return contents;
}

Result<Image> read_docker_archive(const Contents& contents, const std::string& manifest, const Reference& wanted) {
  schema::DockerSavedImages saved;
  STEPPE_TRY_VOID(schema::read_json("{\"images\":" + manifest + "}", &saved).wrap("manifest.json"));

  const schema::DockerSavedImage* chosen = saved.images_size() == 1 ? &saved.images(0) : nullptr;
  for (const schema::DockerSavedImage& entry : saved.images()) {
    for (const std::string& tag : entry.repo_tags()) {
      const Result<Reference> name = Reference::parse(tag);
      if (name.ok() && *name == wanted) chosen = &entry;
    }
  }
  if (chosen == nullptr) return {Code::kInvalid, "the archive holds several images, and none is " + wanted.text()};
  std::vector<Layer> layers;
  for (const std::string& name : chosen->layers()) {
    STEPPE_TRY(layers.emplace_back(), contents.find(name));
  }
  STEPPE_TRY(const std::string configuration, contents.read(chosen->config()));
  return parse_configuration(configuration, std::move(layers), Platform::of_this_machine());
}

// The digest that index.json lists under the name `wanted`. Empty: its entries are of one image.
Result<std::string> find_named_manifest(const Contents& contents, const Reference& wanted) {
  STEPPE_TRY(const std::string text, contents.read("index.json"));
  schema::OciManifest index;
  STEPPE_TRY_VOID(schema::read_json(text, &index).wrap("index.json"));

  std::set<std::string> names;
  std::string found;
  for (const schema::OciDescriptor& entry : index.manifests()) {
    std::string name;  // whole, or only a tag
    for (const char* key : {"org.opencontainers.image.ref.name", "io.containerd.image.name"}) {
      if (entry.annotations().contains(key)) name = entry.annotations().at(key);
    }
    if (name.empty()) continue;

    names.insert(name);
    const Result<Reference> whole = Reference::parse(name);
    const bool named = name == wanted.tag || entry.digest() == wanted.digest || (whole.ok() && *whole == wanted);
    const bool native = entry.platform().architecture() == Platform::of_this_machine().architecture;
    if (named && is_digest(entry.digest()) && (found.empty() || native)) found = entry.digest();
  }

  if (names.size() <= 1) return std::string();
  if (found.empty()) return {Code::kInvalid, "the archive holds several images, and none is " + wanted.text()};
  return found;
}

Result<Image> read_oci_archive(const Contents& contents, const Reference& wanted) {
  const auto blob = [](const std::string& digest) { return "blobs/sha256/" + digest.substr(7); };
  STEPPE_TRY(const std::string named, find_named_manifest(contents, wanted));
  std::string name = named.empty() ? "index.json" : blob(named);
  for (int depth = 0; depth < 4; ++depth) {
    STEPPE_TRY(const std::string text, contents.read(name));
    STEPPE_TRY(Manifest manifest, parse_manifest(text, Platform::of_this_machine()));
    if (!manifest.next.empty()) {
      name = blob(manifest.next);
      continue;
    }
    for (Layer& layer : manifest.layers) {
      STEPPE_TRY(layer, contents.find(blob(layer.digest)));
    }
    STEPPE_TRY(const std::string configuration, contents.read(blob(manifest.config)));
    return parse_configuration(configuration, std::move(manifest.layers), Platform::of_this_machine());
  }
  return {Code::kInvalid, "the archive's indexes are nested too deep"};
}

}  // namespace

Result<size_t> FileSource::read(ByteSpan into) {
  const size_t most = std::min<uint64_t>(into.size(), left_);
  for (;;) {
    const ssize_t n = seekable_ ? ::pread(file_.get(), into.data(), most, static_cast<off_t>(offset_))
                                : ::read(file_.get(), into.data(), most);
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return Error::from_errno(errno, "read");
    offset_ += static_cast<uint64_t>(n);
    left_ -= static_cast<uint64_t>(n);
    return static_cast<size_t>(n);
  }
}

Result<std::map<std::string, Layer>> find_archive_files(const kernel::Fd& archive) {
  STEPPE_TRY(const Contents contents, contents_of(archive));
  return contents.all();
}

Result<Image> read_saved_image(const kernel::Fd& archive, const Reference& wanted) {
  STEPPE_TRY(const Contents contents, contents_of(archive));
  const Result<std::string> manifest = contents.read("manifest.json");
  return manifest.ok() ? read_docker_archive(contents, *manifest, wanted) : read_oci_archive(contents, wanted);
}

}  // namespace steppe::registry
