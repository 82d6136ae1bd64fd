#include "agent/cli/content/image_files.h"

#include <algorithm>
#include <filesystem>
#include <format>
#include <map>
#include <set>

#include "agent/fetch/registry/layer_unpack.h"
#include "agent/fetch/registry/saved_image.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/schema/codec.h"
#include "agent/schema/registry.pb.h"
#include "init/archive/entries.h"
#include "init/base/text.h"
#include "init/io/path_file.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::cli {
namespace {

constexpr std::string_view kOciTypes = "application/vnd.oci.image.";
constexpr int kMaxNesting = 4;

Result<archive::Compression> compression_of(const LocalBlob& blob) {
  STEPPE_TRY(const std::string head, blob.read(0, 8));
  return archive::detect_compression(head);
}

Result<std::string> read_document(const FindImageFile& find, const std::string& name) {
  STEPPE_TRY(const LocalBlob file, find(name));
  if (file.size > content::kMaxManifestInCommit.count) return {Code::kInvalid, name + " is larger than 2 MiB"};
  return file.read(0, file.size);
}

Result<std::string> blob_name(const std::string& digest) {
  if (!content::is_digest(digest)) return {Code::kInvalid, "the image has a digest that is not SHA-256"};
  return "blobs/sha256/" + content::digits_of(digest);
}

void write_descriptor(json::Writer& out, const schema::OciDescriptor& entry) {
  out.begin_object();
  registry::write_text(out, "mediaType", entry.media_type());
  registry::write_text(out, "digest", entry.digest());
  registry::write_number(out, "size", entry.size());
  if (entry.has_platform()) {
    out.key("platform");
    out.begin_object();
    registry::write_text(out, "architecture", entry.platform().architecture());
    registry::write_text(out, "os", entry.platform().os());
    if (!entry.platform().variant().empty()) registry::write_text(out, "variant", entry.platform().variant());
    out.end_object();
  }
  out.end_object();
}

// It is an index unless it has a configuration.
LocalImage::Manifest written_manifest(const schema::OciManifest& manifest) {
  LocalImage::Manifest written{
      .media_type = std::format("{}{}.v1+json", kOciTypes, manifest.has_config() ? "manifest" : "index")};
  json::Writer out(&written.text);
  out.begin_object();
  registry::write_number(out, "schemaVersion", 2);
  registry::write_text(out, "mediaType", written.media_type);
  if (manifest.has_config()) {
    out.key("config");
    write_descriptor(out, manifest.config());
  }

  out.key(manifest.has_config() ? "layers" : "manifests");
  out.begin_array();
  for (const auto& entry : manifest.has_config() ? manifest.layers() : manifest.manifests())
    write_descriptor(out, entry);
  out.end_array();
  out.end_object();
  return written;
}

bool is_named(const std::string& name, const std::string& wanted) {
  const auto own = registry::Reference::parse(name), asked = registry::Reference::parse(wanted);
  if (!asked.ok()) return false;
  const auto last_part = [](const std::string& path) { return path.substr(path.rfind('/') + 1); };
  return name == asked->tag ||
         (own.ok() && own->tag == asked->tag && last_part(own->repository) == last_part(asked->repository));
}

Result<std::string> choose_name(const std::set<std::string>& names, const std::string& wanted) {
  if (names.size() <= 1) return names.empty() ? "" : *names.begin();
  const auto found = std::ranges::find_if(names, [&](const std::string& name) { return is_named(name, wanted); });
  if (found != names.end()) return *found;
  return {Code::kInvalid,
          "it holds several images, so name one of them after it: " + join({names.begin(), names.end()}, ", ")};
}

// ---- An OCI layout ----

std::string name_in_layout(const schema::OciDescriptor& entry) {
  for (const char* key : {"io.containerd.image.name", "org.opencontainers.image.ref.name"}) {
    if (entry.annotations().contains(key)) return entry.annotations().at(key);
  }
  return "";
}

Result<> add_blob(const FindImageFile& find, const schema::OciDescriptor& entry, LocalImage& image) {
  if (!entry.urls().empty() || std::ranges::contains(image.blobs, entry.digest(), &LocalBlob::digest)) return {};
  STEPPE_TRY(const std::string name, blob_name(entry.digest()));
  STEPPE_TRY(LocalBlob blob, find(name));
  blob.digest = entry.digest();  // The servers check it.
  image.blobs.push_back(std::move(blob));
  return {};
}

// Returns the descriptor of what is pushed for `entry`.
Result<schema::OciDescriptor> add_manifest(const FindImageFile& find, schema::OciDescriptor entry, int depth,
                                           LocalImage& image) {
  if (depth > kMaxNesting) return {Code::kInvalid, "its indexes are nested too deep"};
  STEPPE_TRY(const std::string name, blob_name(entry.digest()));
  LocalImage::Manifest own{.media_type = entry.media_type()};
  STEPPE_TRY(own.text, read_document(find, name));
  if (registry::digest_of(own.text) != entry.digest()) return {Code::kCorrupt, name + " is damaged"};
  schema::OciManifest manifest, present;
  STEPPE_TRY_VOID(schema::read_json(own.text, &manifest).wrap(name));

  if (manifest.has_config()) STEPPE_TRY_VOID(add_blob(find, manifest.config(), image));
  for (const schema::OciDescriptor& layer : manifest.layers()) STEPPE_TRY_VOID(add_blob(find, layer, image));

  // Docker saves an image's whole index, and only the platforms that it has pulled.
  for (const schema::OciDescriptor& child : manifest.manifests()) {
    LocalImage with_child = image;
    const Result<schema::OciDescriptor> added = add_manifest(find, child, depth + 1, with_child);
    if (!added.ok() && (added.error().code() != Code::kNotFound || manifest.manifests_size() == 1))
      return added.error();
    if (!added.ok()) continue;
    image = std::move(with_child);
    *present.add_manifests() = *added;
  }
  if (!manifest.manifests().empty() && present.manifests().empty())
    return {Code::kNotFound, "it lacks the files of all its platforms"};

  const auto same_digest = [](const auto& a, const auto& b) { return a.digest() == b.digest(); };
  if (!std::ranges::equal(manifest.manifests(), present.manifests(), same_digest)) own = written_manifest(present);
  entry.set_digest(registry::digest_of(own.text));
  entry.set_size(own.text.size());
  entry.set_media_type(own.media_type);
  image.manifests.push_back(std::move(own));
  return entry;
}

Result<LocalImage> read_layout(const FindImageFile& find, const std::string& index_text, const std::string& wanted) {
  schema::OciManifest index, chosen;
  STEPPE_TRY_VOID(schema::read_json(index_text, &index).wrap("index.json"));
  std::set<std::string> names;
  for (const schema::OciDescriptor& entry : index.manifests()) {
    if (std::string name = name_in_layout(entry); !name.empty()) names.insert(std::move(name));
  }

  LocalImage image;
  STEPPE_TRY(image.name, choose_name(names, wanted));
  for (const schema::OciDescriptor& entry : index.manifests()) {
    if (name_in_layout(entry) != image.name) continue;
    STEPPE_TRY(*chosen.add_manifests(), add_manifest(find, entry, 0, image));
  }

  if (chosen.manifests().empty()) return {Code::kInvalid, "index.json lists no image"};
  if (chosen.manifests_size() > 1) image.manifests.push_back(written_manifest(chosen));
  return image;
}

// ---- The older archive of `docker save`, which has no manifest ----

Result<schema::OciDescriptor> add_file(const FindImageFile& find, const std::string& name, std::string type,
                                       LocalImage& image) {
  STEPPE_TRY(LocalBlob blob, find(name));
  STEPPE_TRY_VOID(blob.compute_digest());
  STEPPE_TRY(const archive::Compression compression, compression_of(blob));
  if (compression == archive::Compression::kGzip) type += "+gzip";
  if (compression == archive::Compression::kZstd) type += "+zstd";

  schema::OciDescriptor entry;
  entry.set_media_type(std::string(kOciTypes) + type);
  entry.set_digest(blob.digest);
  entry.set_size(blob.size);
  if (!std::ranges::contains(image.blobs, blob.digest, &LocalBlob::digest)) image.blobs.push_back(std::move(blob));
  return entry;
}

Result<LocalImage> read_docker_archive(const FindImageFile& find, const std::string& list, const std::string& wanted) {
  schema::DockerSavedImages saved;
  STEPPE_TRY_VOID(schema::read_json("{\"images\":" + list + "}", &saved).wrap("manifest.json"));
  if (saved.images().empty()) return {Code::kInvalid, "manifest.json lists no image"};

  std::map<std::string, const schema::DockerSavedImage*> by_name;
  std::set<std::string> names;
  for (const schema::DockerSavedImage& entry : saved.images()) {
    for (const std::string& tag : entry.repo_tags()) {
      if (saved.images_size() == 1 && !names.empty()) break;
      by_name[tag] = &entry;
      names.insert(tag);
    }
  }

  LocalImage image;
  STEPPE_TRY(image.name, choose_name(names, wanted));
  const schema::DockerSavedImage& chosen = by_name.empty() ? saved.images(0) : *by_name[image.name];
  schema::OciManifest manifest;
  STEPPE_TRY(*manifest.mutable_config(), add_file(find, chosen.config(), "config.v1+json", image));
  for (const std::string& layer : chosen.layers()) {
    STEPPE_TRY(*manifest.add_layers(), add_file(find, layer, "layer.v1.tar", image));
  }
  image.manifests.push_back(written_manifest(manifest));
  return image;
}

Result<LocalBlob> decompressed_copy(const LocalBlob& archive, const Environment& environment) {
  STEPPE_TRY(kernel::Fd copy, temporary_file(environment));
  registry::FileSource raw(*archive.file, 0, archive.size);
  STEPPE_TRY(const auto plain, registry::decompress_by_content(raw));

  std::string buffer(256 << 10, '\0');
  const ByteSpan bytes = std::as_writable_bytes(std::span(buffer));
  for (size_t count = 1; count > 0;) {
    STEPPE_TRY(count, plain->read(bytes));
    STEPPE_TRY_VOID(kernel::write_all(copy, "the decompressed archive", bytes.first(count)));
  }
  return LocalBlob::of_file(std::move(copy), "the decompressed archive");
}

}  // namespace

Result<FindImageFile> open_image_archive(LocalBlob archive, const Environment& environment) {
  STEPPE_TRY(const archive::Compression compression, compression_of(archive));
  if (compression != archive::Compression::kNone) {
    STEPPE_TRY(archive, decompressed_copy(archive, environment));
  }

  STEPPE_TRY(auto places, registry::find_archive_files(*archive.file).wrap("it is no archive of an image"));
  return FindImageFile([archive, places = std::move(places)](const std::string& name) -> Result<LocalBlob> {
    const auto found = places.find(name);
    if (found == places.end()) return {Code::kNotFound, "the archive has no " + printable(name)};
    return LocalBlob{.file = archive.file, .offset = found->second.offset, .size = found->second.size};
  });
}

Result<FindImageFile> open_image_files(const std::string& path, const Environment& environment) {
  if (io::kind_of_path(path) != io::PathKind::kDirectory) {
    STEPPE_TRY(LocalBlob archive, LocalBlob::of_path(path));
    return open_image_archive(std::move(archive), environment);
  }

  STEPPE_TRY(kernel::Beneath opened, kernel::Beneath::at(path, kernel::Beneath::Links::kFollow));
  const auto folder = std::make_shared<const kernel::Beneath>(std::move(opened));
  return FindImageFile([folder](const std::string& name) -> Result<LocalBlob> {
    STEPPE_TRY(kernel::Fd file, folder->open_file(name));
    return LocalBlob::of_file(std::move(file), name);
  });
}

Result<LocalImage> read_local_image(const FindImageFile& find, const std::string& wanted) {
  const Result<std::string> index = read_document(find, "index.json"), list = read_document(find, "manifest.json");
  // Docker 25 lists an image that was saved by its digest only in manifest.json.
  schema::OciManifest listed;
  const bool lists_nothing = index.ok() && schema::read_json(*index, &listed).ok() && listed.manifests().empty();
  if (list.ok() && (!index.ok() || lists_nothing)) return read_docker_archive(find, *list, wanted);
  if (index.ok()) return read_layout(find, *index, wanted);
  return {Code::kInvalid,
          "it has neither index.json nor manifest.json: give an OCI layout, or an archive of `docker save`"};
}

}  // namespace steppe::cli
