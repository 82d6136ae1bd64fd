#include "agent/fetch/registry/manifest.h"

#include <algorithm>
#include <format>

#include "agent/fetch/registry/reference.h"
#include "agent/schema/codec.h"
#include "agent/schema/registry.pb.h"
#include "init/base/text.h"

namespace steppe::registry {
namespace {

template <class Message>
Result<Message> parse_document(std::string_view text, std::string_view what) {
  if (text.size() > kMaxDocument.count) return {Code::kInvalid, std::format("{} is larger than 4 MiB", what)};
  if (!trim(text).starts_with('{'))
    return {Code::kInvalid, std::format("{} is not a JSON object (is this a registry?)", what)};

  Message message;
  const Result<> read = schema::read_json(text, &message);
  if (!read.ok()) return {Code::kInvalid, std::format("{} cannot be read: {:.300}", what, read.error().message())};
  return message;
}

Result<std::string> checked_digest(const std::string& digest, std::string_view path) {
  if (is_digest(digest)) return digest;
  return {Code::kInvalid, std::format("the image has no SHA-256 digest at \"{}\"", path)};
}

Result<std::string> choose_manifest(const schema::OciManifest& index, const Platform& platform) {
  const schema::OciDescriptor* chosen = nullptr;
  std::vector<std::string> others;
  for (const schema::OciDescriptor& entry : index.manifests()) {
    const std::string& os = entry.platform().os();
    const std::string& architecture = entry.platform().architecture();
    const std::string& variant = entry.platform().variant();
    if (os == "linux" && architecture == platform.architecture && (variant.empty() || variant == platform.variant))
      return checked_digest(entry.digest(), "digest");

    if (os.empty() && chosen == nullptr) chosen = &entry;
    if (os != "unknown" && others.size() < 16)
      others.push_back(std::format("{:.20}/{:.20}{}{:.8}", os, architecture, variant.empty() ? "" : "/", variant));
  }

  if (chosen != nullptr) return checked_digest(chosen->digest(), "digest");
  return {Code::kNotFound,
          std::format("the image is not built for linux/{}; it is for: {}", platform.architecture, join(others, ", "))};
}

std::vector<std::string> command_words(const schema::Value& command) {
  if (command.has_text()) return {command.text()};
  std::vector<std::string> words;
  for (const schema::Value& word : command.list().items()) words.push_back(word.text());
  return words;
}

drivers::ImageProcess process_of(const schema::OciProcess& config) {
  drivers::ImageProcess out{.entrypoint = command_words(config.entrypoint()),
                            .command = command_words(config.cmd()),
                            .env = {config.env().begin(), config.env().end()},
                            .user = config.user(),
                            .work_dir = config.working_dir(),
                            .stop_signal = config.stop_signal()};
  for (const auto& [path, nothing] : config.volumes()) out.volumes.push_back(path);
  std::ranges::sort(out.volumes);
  return out;
}

// Of the node's own record.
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
  STEPPE_TRY(const auto document, parse_document<schema::OciManifest>(text, "the manifest"));
  if (document.schema_version() == 1) {
    return {Code::kUnsupported, "the image has a manifest of schema 1, which Docker no longer pulls: push it again"};
  }
  Manifest out;
  if (!document.manifests().empty()) {
    STEPPE_TRY(out.next, choose_manifest(document, platform));
    return out;
  }
  STEPPE_TRY(out.config, checked_digest(document.config().digest(), "config/digest"));
  for (const schema::OciDescriptor& entry : document.layers()) {
    if (out.layers.size() == kMaxLayers)
      return {Code::kInvalid, std::format("the image has more than {} layers", kMaxLayers)};
    Layer& layer = out.layers.emplace_back();
    STEPPE_TRY(layer.digest, checked_digest(entry.digest(), "digest"));
    layer.size = entry.size();
    if (layer.size == 0) return {Code::kInvalid, "a layer of the manifest has no size"};
  }
  return out;
}

Result<Image> parse_configuration(std::string_view text, std::vector<Layer> layers, const Platform& platform) {
  STEPPE_TRY(const auto document, parse_document<schema::OciImageConfig>(text, "the image's configuration"));
  const std::string& os = document.os();
  const std::string& architecture = document.architecture();
  const bool runs = architecture.empty() || architecture == platform.architecture ||
                    (architecture == "386" && platform.architecture == "amd64") ||
                    (architecture == "arm" && platform.architecture == "arm64");
  if ((!os.empty() && os != "linux") || !runs) {
    return {Code::kUnsupported, std::format("the image is for {:.20}/{:.20}, and this node is linux/{}", os,
                                            architecture, platform.architecture)};
  }
  const std::vector<std::string> diff_ids(document.rootfs().diff_ids().begin(), document.rootfs().diff_ids().end());
  if (diff_ids.size() != layers.size() || layers.size() > kMaxLayers) {
    return {Code::kInvalid,
            std::format("the image has {} layers, and its configuration lists {} (is it a container image?)",
                        layers.size(), diff_ids.size())};
  }
  for (size_t i = 0; i < layers.size(); ++i) {
    if (!is_digest(diff_ids[i])) return {Code::kInvalid, "a diff id of the image's configuration is no SHA-256 digest"};
    layers[i].diff_id = diff_ids[i];
  }
  return Image{digest_of(text), std::move(layers), process_of(document.config())};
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
  STEPPE_TRY(out.id, checked_digest(from.first("id"), "id"));
  for (const Document* entry : from.all("layers")) {
    Layer layer{
        .digest = entry->first("digest"), .size = number_at(*entry, "size"), .offset = number_at(*entry, "offset")};
    STEPPE_TRY(layer.diff_id, checked_digest(entry->first("diff_id"), "diff_id"));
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
