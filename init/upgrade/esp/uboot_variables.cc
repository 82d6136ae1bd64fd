#include "init/upgrade/esp/uboot_variables.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <format>
#include <vector>

#include "init/machine/gpt.h"
#include "init/sys/kernel/host_file.h"
#include "init/upgrade/esp/boot_facts.h"

namespace steppe::esp {
namespace {

// The file's header: 8 zeros, the magic number, the file's length, and the CRC-32 of the variables.
constexpr std::string_view kFileStart("\0\0\0\0\0\0\0\0UbEfiVa\x01", 16);
constexpr size_t kLengthAt = 16, kChecksumAt = 20, kFileHeader = 24;
// A variable: the length of its data, attributes, a time, the GUID, the name in UTF-16 with a zero, data, padding.
constexpr size_t kAttributesAt = 4, kGuidAt = 16, kNameAt = 32, kVariableAlignment = 8;
constexpr uint32_t kLastingAttributes = 7;  // non-volatile, and visible before and after the boot
constexpr std::string_view kLoaderGuidBytes("\x82\xb0\x67\x4a\x4c\x0a\xcf\x41\xb6\xc7\x44\x0b\x29\xbb\x8c\x4f", 16);

struct StoredVariable {
  std::string whole, key, data;  // The key is the GUID and the name.
};

size_t padded(size_t size) { return (size + kVariableAlignment - 1) / kVariableAlignment * kVariableAlignment; }

std::string wide_text(std::string_view ascii) {
  std::string wide;
  for (const char c : ascii) wide += {c, '\0'};
  return wide.append(2, '\0');
}

std::string request_key() { return std::string(kLoaderGuidBytes) + wide_text("LoaderEntryOneShot"); }

std::vector<StoredVariable> stored_variables(std::string_view file) {
  if (file.size() < kFileHeader || !file.starts_with(kFileStart)) return {};
  std::string_view rest = file.substr(kFileHeader);
  if (load_le<uint32_t>(file.data() + kLengthAt) != file.size()) return {};
  if (load_le<uint32_t>(file.data() + kChecksumAt) != machine::crc32(as_bytes(rest))) return {};

  std::vector<StoredVariable> variables;
  while (!rest.empty()) {
    size_t data_at = kNameAt + 2;
    while (data_at <= rest.size() && load_le<uint16_t>(rest.data() + data_at - 2) != 0) data_at += 2;
    if (data_at > rest.size()) return {};

    const size_t data_size = load_le<uint32_t>(rest.data()), size = padded(data_at + data_size);
    if (size > rest.size()) return {};
    variables.push_back({.whole = std::string(rest.substr(0, size)),
                         .key = std::string(rest.substr(kGuidAt, data_at - kGuidAt)),
                         .data = std::string(rest.substr(data_at, data_size))});
    rest.remove_prefix(size);
  }
  return variables;
}

}  // namespace

std::string with_requested_entry(std::string_view file, std::string_view entry) {
  std::string variables;
  for (const StoredVariable& variable : stored_variables(file)) {
    if (variable.key != request_key()) variables += variable.whole;
  }

  if (!entry.empty()) {
    const std::string data = wide_text(entry);
    std::string head(kGuidAt, '\0');
    store_le(head.data(), static_cast<uint32_t>(data.size()));
    store_le(head.data() + kAttributesAt, kLastingAttributes);
    variables += head + request_key() + data;
    variables.resize(padded(variables.size()));
  }

  std::string header(kFileStart);
  header.resize(kFileHeader);
  store_le(header.data() + kLengthAt, static_cast<uint32_t>(kFileHeader + variables.size()));
  store_le(header.data() + kChecksumAt, machine::crc32(as_bytes(variables)));
  return header + variables;
}

std::string requested_entry(std::string_view file) {
  for (const StoredVariable& variable : stored_variables(file)) {
    // loader_text() expects the attributes first, as efivarfs has them.
    if (variable.key == request_key()) return loader_text(as_bytes(std::string(4, '\0') + variable.data)).value_or("");
  }
  return "";
}

bool uboot_takes_requests(const std::string& efi, const std::string& efivars) {
  const std::string firmware =
      kernel::read_host_file(std::format("{}/LoaderFirmwareInfo-{}", efivars, kLoaderGuid)).value_or("");
  return loader_text(as_bytes(firmware)).value_or("").starts_with("Das U-Boot") &&
         ::access(std::format("{}/{}", efi, kUBootVariables).c_str(), F_OK) == 0;
}

Result<> request_entry(const kernel::Beneath& esp, std::string_view entry) {
  STEPPE_TRY(const std::string before, esp.read(kUBootVariables, Bytes::mib(1)));
  if (requested_entry(before) == entry) return {};

  const std::string after = with_requested_entry(before, entry);
  STEPPE_TRY(const kernel::Fd file, esp.open(kUBootVariables, O_WRONLY));
  STEPPE_TRY_VOID(kernel::write_all(file, kUBootVariables, as_bytes(after)));
  if (::ftruncate(file.get(), static_cast<off_t>(after.size())) != 0 || ::fsync(file.get()) != 0)
    return Error::from_errno(errno, std::format("write {}", kUBootVariables));
  return {};
}

}  // namespace steppe::esp
