#include "agent/os/images/neighbour_protocol.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <charconv>
#include <format>

#include "init/base/bytes.h"
#include "init/base/text.h"

namespace steppe::images {
namespace {

constexpr uint64_t kAsksForDelta = uint64_t{1} << 63;
constexpr size_t kDeltaDigits = 7;

Result<std::string> hmac_by(const Secret& key, std::string_view text) {
  std::string code(kProofBytes, '\0');
  const bool made = HMAC(EVP_sha256(), key.reveal().data(), static_cast<int>(key.reveal().size()),
                         reinterpret_cast<const unsigned char*>(text.data()), text.size(),
                         reinterpret_cast<unsigned char*>(code.data()), nullptr) != nullptr;
  if (!made) return Error(Code::kIo, "HMAC failed");
  return code;
}

}  // namespace

Result<std::string> share_proof(const tls::Link& link, const Secret& key, Side side) {
  if (key.empty()) return Error(Code::kInvalid, "the share has no key");
  STEPPE_TRY(std::string text, link.export_key("EXPORTER-steppe-image", kProofBytes));
  text.push_back(static_cast<char>(side));
  return hmac_by(key, text);
}

// An empty key opens nothing.
Secret share_key(const Secret& node_key, std::string_view name) {
  return Secret(hex(as_bytes(hmac_by(node_key, name).value_or(""))));
}

uint64_t offset_in_delta(std::string_view digest, uint64_t offset) {
  uint64_t prefix = 0;
  const std::string_view digits = digest.substr(0, kDeltaDigits);
  (void)std::from_chars(digits.data(), digits.data() + digits.size(), prefix, 16);
  return kAsksForDelta | prefix << 32 | offset;
}

std::string take_delta_prefix(uint64_t& offset) {
  if ((offset & kAsksForDelta) == 0) return {};

  std::string prefix = std::format("{:0{}x}", (offset & ~kAsksForDelta) >> 32, kDeltaDigits);
  offset &= UINT32_MAX;
  return prefix;
}

io::Task<Result<std::string>> read_bytes(tls::Link& link, size_t size, io::Deadline deadline) {
  std::string bytes(size, '\0');
  STEPPE_CO_TRY_VOID(co_await io::read_exactly(link, std::as_writable_bytes(std::span(bytes)), std::move(deadline)));
  co_return bytes;
}

}  // namespace steppe::images
