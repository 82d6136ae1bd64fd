#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "agent/lib/document/document.h"
#include "drivers/api/container.h"
#include "init/base/bytes.h"
#include "init/base/result.h"
#include "init/json/writer.h"

// The documents of the OCI image specification, and Docker's version 2 of the same. Pure.
namespace steppe::registry {

using document::Document;

inline constexpr Bytes kMaxDocument = Bytes::mib(4);  // a manifest, an index, a configuration
inline constexpr size_t kMaxLayers = 256;

struct Layer {
  std::string diff_id;  // of the tar, uncompressed: what the store knows it by
  std::string digest;   // of the blob; empty in a saved image
  uint64_t size = 0;    // of the blob
  uint64_t offset = 0;  // in a saved image
  friend bool operator==(const Layer&, const Layer&) = default;
};

struct Image {
  std::string id;  // the digest of its configuration
  std::vector<Layer> layers;
  drivers::ImageProcess process;
  std::string digest = {};  // of the index or manifest that its name led to; empty unless a registry sent it

  // Members of a JSON object that the caller opens and closes. read() checks all that becomes a file's name.
  void write(json::Writer& out) const;
  static Result<Image> read(const Document& from);
  friend bool operator==(const Image&, const Image&) = default;
};

struct Platform {
  std::string architecture, variant;
  static Platform of_this_machine();
  // `architecture` is "amd64" or "arm64". Empty: that of this machine.
  static Platform of(std::string_view architecture);
};

struct Manifest {
  std::string next;  // of an index: the digest of the manifest for the platform
  std::string config;
  std::vector<Layer> layers;
};
// kNotFound, with the platforms that there are, when an index has none that fits.
Result<Manifest> parse_manifest(std::string_view text, const Platform& platform);
// The image that a configuration describes, with `layers` completed by their diff ids.
Result<Image> parse_configuration(std::string_view text, std::vector<Layer> layers, const Platform& platform);

// WWW-Authenticate (RFC 9110, 11.6.1), as registries use it.
struct Challenge {
  std::string scheme;  // in lower case
  std::string realm, service, scope;
};
// Of several challenges the first for a bearer token, else the first.
Challenge parse_challenge(std::string_view header);

// The reason in the error document of a registry or token service, as one short line; empty for any other text.
std::string refusal_reason(std::string_view body);

void write_text(json::Writer& out, std::string_view key, std::string_view value);
void write_number(json::Writer& out, std::string_view key, uint64_t value);
void write_texts(json::Writer& out, std::string_view key, const std::vector<std::string>& values);
std::vector<std::string> texts_at(const Document& from, std::string_view path);
uint64_t number_at(const Document& from, std::string_view path);

}  // namespace steppe::registry
