#include "init/machine/encryption/disk_key.h"

#include <format>

#include "init/base/bytes.h"
#include "init/base/text.h"

namespace steppe::encryption {
namespace {

constexpr size_t kDigits = 48, kGroup = 6, kMaxArea = 1024;
constexpr std::string_view kFormat = "steppe-sealed-key ";

Secret grouped(std::string_view digits) {
  std::string out;
  for (size_t i = 0; i < digits.size(); i += kGroup) out.append(i == 0 ? "" : "-").append(digits.substr(i, kGroup));
  return Secret(std::move(out));
}

Error damaged() { return {Code::kCorrupt, "the sealed key is damaged"}; }

Result<std::string> area_of(std::string_view line, std::string_view name) {
  if (!line.starts_with(name)) return damaged();
  Result<std::string> bytes = unbase64(trim(line.substr(name.size())));
  if (!bytes.ok() || bytes->empty() || bytes->size() > kMaxArea) return damaged();
  return bytes;
}

}  // namespace

Secret new_key(Rng& rng) {
  std::string digits;
  while (digits.size() < kDigits) {
    std::byte drawn{};
    rng.fill({&drawn, 1});
    // 250 to 255 would favour the digits 0 to 5.
    if (const int value = std::to_integer<int>(drawn); value < 250) digits += static_cast<char>('0' + value % 10);
  }
  return grouped(digits);
}

Result<Secret> parse_key(std::string_view typed) {
  std::string digits(trim(typed));
  std::erase_if(digits, [](char c) { return c == '-' || c == ' '; });
  if (digits.find_first_not_of("0123456789") != std::string::npos)
    return Error(Code::kInvalid, "a recovery key has only digits and dashes");
  if (digits.size() != kDigits)
    return Error(Code::kInvalid, std::format("a recovery key has {} digits, not {}", kDigits, digits.size()));
  return grouped(digits);
}

std::string encode_sealed(const Sealed& sealed) {
  return std::format("{}1\npublic {}\nprivate {}\n", kFormat, base64(as_bytes(sealed.public_area)),
                     base64(as_bytes(sealed.private_area)));
}

Result<Sealed> decode_sealed(std::string_view text) {
  if (!text.starts_with(kFormat)) return damaged();
  const std::vector<std::string_view> lines = split(trim(text.substr(kFormat.size())), '\n');
  const Result<uint64_t> version = parse_uint(trim(lines.empty() ? "" : lines[0]));
  if (version.ok() && *version > 1)
    return Error(Code::kUnsupported,
                 std::format("the sealed key has version {}, this image reads version 1", *version));
  if (!version.ok() || *version != 1 || lines.size() != 3) return damaged();
  Sealed out;
  STEPPE_TRY(out.public_area, area_of(lines[1], "public "));
  STEPPE_TRY(out.private_area, area_of(lines[2], "private "));
  return out;
}

Result<std::string> seal_key(const OpenTpm& open_tpm, const Secret& key) {
  STEPPE_TRY(std::unique_ptr<Tpm> tpm, open_tpm());
  STEPPE_TRY(const Sealed sealed, seal(*tpm, key));
  tpm.reset();
  std::string text = encode_sealed(sealed);
  STEPPE_TRY(const Secret again, unseal_key(open_tpm, text));
  if (again.reveal() != key.reveal()) return Error(Code::kCorrupt, "the TPM unseals another key than it sealed");
  return text;
}

Result<Secret> unseal_key(const OpenTpm& open_tpm, std::string_view text) {
  STEPPE_TRY(const Sealed sealed, decode_sealed(text));
  STEPPE_TRY(const std::unique_ptr<Tpm> tpm, open_tpm());
  return unseal(*tpm, sealed);
}

}  // namespace steppe::encryption
