#include "agent/fetch/registry/manifest.h"

#include <algorithm>
#include <format>

#include "agent/fetch/registry/reference.h"
#include "agent/model/groups/task_check.h"
#include "agent/schema/codec.h"
#include "agent/schema/registry.pb.h"
#include "init/base/text.h"

namespace steppe::registry {
namespace {

constexpr size_t kMaxChallenges = 16, kLongestReason = 400;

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

// Go's name, for what uname or a distribution calls it.
std::string usual_architecture(std::string_view label) {
  std::string name = lower(label);
  if (name == "x86_64" || name == "x86-64") return "amd64";
  if (name == "aarch64") return "arm64";
  if (name == "i386") return "386";
  if (name == "armhf" || name == "armel") return "arm";
  return name;
}

// How well a node runs what is built for this architecture; higher is better, and 0 is not at all.
int fitness(const Platform& node, std::string_view label, std::string_view variant) {
  constexpr int kNative = 100, kUsualArm = 7, kNewestArm = 8;
  const std::string architecture = usual_architecture(label);
  if (variant.starts_with('v')) variant.remove_prefix(1);

  if (architecture == node.architecture) return variant.empty() || node.variant.ends_with(variant) ? kNative : 0;
  if (architecture == "386" && node.architecture == "amd64") return 2;
  if (architecture != "arm" || node.architecture != "arm64") return 0;

  const uint64_t version = parse_uint(variant).value_or(kUsualArm);
  return version <= kNewestArm ? static_cast<int>(version) : 0;
}

Result<std::string> choose_manifest(const schema::OciManifest& index, const Platform& platform) {
  const schema::OciDescriptor* chosen = nullptr;
  int best = 0;
  std::vector<std::string> others;
  for (const schema::OciDescriptor& entry : index.manifests()) {
    const std::string& os = entry.platform().os();
    const std::string& architecture = entry.platform().architecture();
    const std::string& variant = entry.platform().variant();
    const int fit = os.empty() ? 1 : lower(os) == "linux" ? fitness(platform, architecture, variant) : 0;
    if (fit > best) {
      best = fit;
      chosen = &entry;
    }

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

// `name` is "80/tcp", "53/udp", or a bare number for TCP.
void add_exposed_port(std::string_view name, std::vector<uint16_t>& ports) {
  constexpr size_t kMostExposedPorts = 64;
  if (name.ends_with("/tcp")) name.remove_suffix(4);
  const uint64_t port = parse_uint(name).value_or(0);
  if (port == 0 || port > UINT16_MAX || std::ranges::contains(ports, port)) return;

  ports.insert(std::ranges::upper_bound(ports, port), static_cast<uint16_t>(port));
  if (ports.size() > kMostExposedPorts) ports.pop_back();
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
  for (const auto& [name, nothing] : config.exposed_ports()) add_exposed_port(name, out.exposed_ports);
  out.health = model::health_command_of(config.health_check(), {config.shell().begin(), config.shell().end()});
  return out;
}

// Of the node's own record.
drivers::ImageProcess read_process(const Document& from) {
  drivers::ImageProcess out{.entrypoint = texts_at(from, "config/Entrypoint"),
                            .command = texts_at(from, "config/Cmd"),
                            .env = texts_at(from, "config/Env"),
                            .user = from.first("config/User"),
                            .work_dir = from.first("config/WorkingDir"),
                            .stop_signal = from.first("config/StopSignal"),
                            .foreign_architecture = from.first("foreign_architecture")};
  for (const Document* volume : from.all("config/Volumes/*")) out.volumes.push_back(volume->name);
  for (const Document* port : from.all("config/ExposedPorts/*")) add_exposed_port(port->name, out.exposed_ports);
  out.health = {.argv = texts_at(from, "config/Healthcheck/Command"),
                .interval_ns = parse_int(from.first("config/Healthcheck/Interval")).value_or(0),
                .timeout_ns = parse_int(from.first("config/Healthcheck/Timeout")).value_or(0),
                .retries = parse_int(from.first("config/Healthcheck/Retries")).value_or(0)};
  return out;
}

// Takes a parameter's value, quoted or bare, from the front of `rest`.
std::string take_parameter(std::string_view& rest) {
  const bool quoted = rest.starts_with('"');
  std::string value;
  size_t at = quoted ? 1 : 0;
  for (; at < rest.size() && rest[at] != (quoted ? '"' : ','); ++at) {
    if (quoted && rest[at] == '\\' && at + 1 < rest.size()) ++at;
    value += rest[at];
  }

  rest.remove_prefix(std::min(at + 1, rest.size()));
  return value;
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

Platform Platform::of(std::string_view architecture) {
  if (architecture.empty()) return of_this_machine();
  return {std::string(architecture), architecture == "arm64" ? "v8" : "v1"};
}

Platform Platform::of_this_machine() {
#if defined(__aarch64__)
  return of("arm64");
#else
  return of("amd64");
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
    if (layer.size == 0 && layer.digest != digest_of(""))
      return {Code::kInvalid, "a layer of the manifest has no size"};
  }
  return out;
}

Result<Image> parse_configuration(std::string_view text, std::vector<Layer> layers, const Platform& platform) {
  STEPPE_TRY(const auto document, parse_document<schema::OciImageConfig>(text, "the image's configuration"));
  const std::string& os = document.os();
  const std::string& architecture = document.architecture();
  if (!os.empty() && lower(os) != "linux") {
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

  // A cross-compiled image often has the label of the machine that built it, and binfmt_misc may run the others.
  Image image{digest_of(text), std::move(layers), process_of(document.config())};
  if (fitness(platform, architecture, "") == 0)
    image.process.foreign_architecture = to_utf8(architecture.substr(0, 20));
  return image;
}

void Image::write(json::Writer& out) const {
  write_text(out, "id", id);
  if (!digest.empty()) write_text(out, "digest", digest);
  if (!process.foreign_architecture.empty()) write_text(out, "foreign_architecture", process.foreign_architecture);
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
  if (!process.health.argv.empty()) {
    out.key("Healthcheck");
    out.begin_object();
    write_texts(out, "Command", process.health.argv);
    write_text(out, "Interval", std::to_string(process.health.interval_ns));
    write_text(out, "Timeout", std::to_string(process.health.timeout_ns));
    write_text(out, "Retries", std::to_string(process.health.retries));
    out.end_object();
  }
  if (!process.exposed_ports.empty()) {
    out.key("ExposedPorts");
    out.begin_object();
    for (const uint16_t port : process.exposed_ports) write_text(out, std::to_string(port), "");
    out.end_object();
  }
  out.key("Volumes");
  out.begin_object();
  for (const std::string& path : process.volumes) write_text(out, path, "");
  out.end_object();
  out.end_object();
}

Result<Image> Image::read(const Document& from) {
  Image out{.process = read_process(from)};
  STEPPE_TRY(out.id, checked_digest(from.first("id"), "id"));
  if (is_digest(from.first("digest"))) out.digest = from.first("digest");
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
  std::vector<Challenge> all;
  for (size_t begin = 0;
       all.size() <= kMaxChallenges && (begin = header.find_first_not_of(", \t")) != std::string_view::npos;) {
    const size_t end = std::min(header.find_first_of("=, \t", begin), header.size());
    const std::string word = lower(header.substr(begin, end - begin));
    header = trim(header.substr(end));
    if (!header.starts_with('=')) {
      all.push_back({.scheme = word});
      continue;
    }

    header = trim(header.substr(1));
    std::string value = take_parameter(header);
    if (all.empty()) continue;
    if (word == "realm") all.back().realm = std::move(value);
    else if (word == "service") all.back().service = std::move(value);
    else if (word == "scope") all.back().scope = std::move(value);
  }

  const auto bearer = std::ranges::find(all, "bearer", &Challenge::scheme);
  return bearer != all.end() ? *bearer : all.empty() ? Challenge() : all.front();
}

std::string refusal_reason(std::string_view body) {
  schema::RegistryErrors document;
  if (!schema::read_json(body, &document).ok()) return "";

  std::vector<std::string> reasons = {document.details(), document.error_description()};
  for (const schema::RegistryError& error : document.errors())
    reasons.push_back(error.message().empty() ? error.code() : error.message());
  std::erase(reasons, "");

  std::string line = join(reasons, "; ").substr(0, kLongestReason);
  std::ranges::replace_if(line, [](unsigned char c) { return c < ' ' || c == 0x7f; }, ' ');
  return to_utf8(line);
}

}  // namespace steppe::registry
