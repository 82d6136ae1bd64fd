#include "agent/fetch/registry/manifest.h"

#include <format>

#include "agent/fetch/registry/reference.h"
#include "init/base/text.h"

namespace steppe::registry {
namespace {

Result<Document> parse_document(std::string_view text, std::string_view what) {
  if (text.size() > kMaxDocument.count) return {Code::kInvalid, std::format("{} is larger than 4 MiB", what)};
  auto parsed = Document::parse(text);
  if (parsed.ok() && trim(text).starts_with('{')) return parsed;
  return {Code::kInvalid, std::format("{} is not a JSON object (is this a registry?)", what)};
}

Result<std::string> digest_at(const Document& from, std::string_view path) {
  std::string digest = from.first(path);
  if (is_digest(digest)) return digest;
  return {Code::kInvalid, std::format("the image has no SHA-256 digest at \"{}\"", path)};
}

Result<std::string> choose_manifest(const Document& index, const Platform& platform) {
  const Document* chosen = nullptr;
  std::vector<std::string> others;
  for (const Document* entry : index.all("manifests")) {
    const std::string os = entry->first("platform/os"), architecture = entry->first("platform/architecture");
    const std::string variant = entry->first("platform/variant");
    if (os == "linux" && architecture == platform.architecture && (variant.empty() || variant == platform.variant)) {
      return digest_at(*entry, "digest");
    }
    if (os.empty() && chosen == nullptr) chosen = entry;
    if (os != "unknown" && others.size() < 16) {
      others.push_back(std::format("{:.20}/{:.20}{}{:.8}", os, architecture, variant.empty() ? "" : "/", variant));
    }
  }
  if (chosen != nullptr) return digest_at(*chosen, "digest");
  return {Code::kNotFound,
          std::format("the image is not built for linux/{}; it is for: {}", platform.architecture, join(others, ", "))};
}

drivers::ImageProcess read_process(const Document& from) {
  drivers::ImageProcess out{.entrypoint = texts_at(from, "config/Entrypoint"),
                            .command = texts_at(from, "config/Cmd"),
                            .env = texts_at(from, "config/Env"),
                            .user = from.first("config/User"),
                            .work_dir = from.first("config/WorkingDir"),
                            .stop_signal = from.first("config/StopSignal")};
  for (const Document* volume : from.all("config/Volumes/*")) out.volumes.push_back(volume->name);
  return out;
}

}  // namespace

void write_text(json::Writer& out, std::string_view key, std::string_view value) {
  out.key(key);
  out.text(value);
}

void write_number(json::Writer& out, std::string_view key, uint64_t value) {
  out.key(key);
  out.unsigned_integer(value);
}

void write_texts(json::Writer& out, std::string_view key, const std::vector<std::string>& values) {
  out.key(key);
  out.begin_array();
  for (const std::string& value : values) out.text(value);
  out.end_array();
}

std::vector<std::string> texts_at(const Document& from, std::string_view path) {
  std::vector<std::string> out;
  for (const Document* item : from.all(path)) out.push_back(item->text);
  return out;
}

uint64_t number_at(const Document& from, std::string_view path) { return parse_uint(from.first(path)).value_or(0); }

Platform Platform::of_this_machine() {
#if defined(__aarch64__)
  return {"arm64", "v8"};
#else
  return {"amd64", "v1"};
#endif
}

Result<Manifest> parse_manifest(std::string_view text, const Platform& platform) {
  STEPPE_TRY(const Document document, parse_document(text, "the manifest"));
  if (document.first("schemaVersion") == "1") {
    return {Code::kUnsupported, "the image has a manifest of schema 1, which Docker no longer pulls: push it again"};
  }
  Manifest out;
  if (!document.all("manifests").empty()) {
    STEPPE_TRY(out.next, choose_manifest(document, platform));
    return out;
  }
  STEPPE_TRY(out.config, digest_at(document, "config/digest"));
  for (const Document* entry : document.all("layers")) {
    if (out.layers.size() == kMaxLayers)
      return {Code::kInvalid, std::format("the image has more than {} layers", kMaxLayers)};
    Layer& layer = out.layers.emplace_back();
    STEPPE_TRY(layer.digest, digest_at(*entry, "digest"));
    layer.size = number_at(*entry, "size");
    if (layer.size == 0) return {Code::kInvalid, "a layer of the manifest has no size"};
  }
  return out;
}

Result<Image> parse_configuration(std::string_view text, std::vector<Layer> layers, const Platform& platform) {
  STEPPE_TRY(const Document document, parse_document(text, "the image's configuration"));
  const std::string os = document.first("os"), architecture = document.first("architecture");
  const bool runs = architecture.empty() || architecture == platform.architecture ||
                    (architecture == "386" && platform.architecture == "amd64") ||
                    (architecture == "arm" && platform.architecture == "arm64");
  if ((!os.empty() && os != "linux") || !runs) {
    return {Code::kUnsupported, std::format("the image is for {:.20}/{:.20}, and this node is linux/{}", os,
                                            architecture, platform.architecture)};
  }
  const std::vector<std::string> diff_ids = texts_at(document, "rootfs/diff_ids");
  if (diff_ids.size() != layers.size() || layers.size() > kMaxLayers) {
    return {Code::kInvalid,
            std::format("the image has {} layers, and its configuration lists {} (is it a container image?)",
                        layers.size(), diff_ids.size())};
  }
  for (size_t i = 0; i < layers.size(); ++i) {
    if (!is_digest(diff_ids[i])) return {Code::kInvalid, "a diff id of the image's configuration is no SHA-256 digest"};
    layers[i].diff_id = diff_ids[i];
  }
  return Image{digest_of(text), std::move(layers), read_process(document)};
}

void Image::write(json::Writer& out) const {
  write_text(out, "id", id);
  out.key("layers");
  out.begin_array();
  for (const Layer& layer : layers) {
    out.begin_object();
    write_text(out, "diff_id", layer.diff_id);
    write_text(out, "digest", layer.digest);
    write_number(out, "size", layer.size);
    write_number(out, "offset", layer.offset);
    out.end_object();
  }
  out.end_array();
  out.key("config");
  out.begin_object();
  write_texts(out, "Entrypoint", process.entrypoint);
  write_texts(out, "Cmd", process.command);
  write_texts(out, "Env", process.env);
  write_text(out, "User", process.user);
  write_text(out, "WorkingDir", process.work_dir);
  write_text(out, "StopSignal", process.stop_signal);
  out.key("Volumes");
  out.begin_object();
  for (const std::string& path : process.volumes) write_text(out, path, "");
  out.end_object();
  out.end_object();
}

Result<Image> Image::read(const Document& from) {
  Image out{.process = read_process(from)};
  STEPPE_TRY(out.id, digest_at(from, "id"));
  for (const Document* entry : from.all("layers")) {
    Layer layer{
        .digest = entry->first("digest"), .size = number_at(*entry, "size"), .offset = number_at(*entry, "offset")};
    STEPPE_TRY(layer.diff_id, digest_at(*entry, "diff_id"));
    if (out.layers.size() == kMaxLayers) return {Code::kInvalid, "the image has too many layers"};
    out.layers.push_back(std::move(layer));
  }
  return out;
}

Challenge parse_challenge(std::string_view header) {
  header = trim(header);
  const size_t space = std::min(header.find(' '), header.size());
  Challenge out{.scheme = lower(header.substr(0, space))};
  header.remove_prefix(space);
  for (size_t equals = 0; (equals = header.find('=')) != std::string_view::npos;) {
    const std::string name = lower(trim(header.substr(0, equals)));
    header = trim(header.substr(equals + 1));
    const bool quoted = header.starts_with('"');
    std::string value;
    size_t at = quoted ? 1 : 0;
    for (; at < header.size() && header[at] != (quoted ? '"' : ','); ++at) {
      if (quoted && header[at] == '\\' && at + 1 < header.size()) ++at;
      value += header[at];
    }
    const size_t comma = header.find(',', at);
    header = comma == std::string_view::npos ? "" : header.substr(comma + 1);
    if (name == "realm") out.realm = std::move(value);
    else if (name == "service") out.service = std::move(value);
  }
  return out;
}

}  // namespace steppe::registry
