#include "init/upgrade/arguments/add_on.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"

namespace steppe::arguments {
namespace {

// The offsets are those of Microsoft's "PE Format". The file has its headers, .text and .cmdline, one block each.
constexpr uint32_t kFileBlock = 512, kPage = 4096;
constexpr size_t kPeHeader = 64, kOptionalHeader = kPeHeader + 24, kOptionalSize = 240;
constexpr size_t kSectionTable = kOptionalHeader + kOptionalSize, kSectionSize = 40;
constexpr size_t kChecksum = kOptionalHeader + 64, kCertificateEntry = kOptionalHeader + 144;
constexpr size_t kWordsAt = size_t{2} * kFileBlock, kAddOnSize = kWordsAt + kFileBlock;

void add_section(std::string& file, uint32_t number, std::string_view name, std::string_view content, uint32_t flags) {
  char* header = file.data() + kSectionTable + number * kSectionSize;
  const uint32_t offset = (number + 1) * kFileBlock;
  std::ranges::copy(name, header);
  store_le(header + 8, static_cast<uint32_t>(content.size()));
  store_le<uint32_t>(header + 12, (number + 1) * kPage);
  store_le(header + 16, kFileBlock);
  store_le(header + 20, offset);
  store_le(header + 36, flags);
  std::ranges::copy(content, file.data() + offset);
}

}  // namespace

Words words_of(std::string_view line) {
  Words words;
  for (const std::string_view word : split(trim(line), ' ')) {
    if (!word.empty()) words.emplace_back(word);
  }
  std::ranges::sort(words);
  words.erase(std::ranges::unique(words).begin(), words.end());
  return words;
}

std::string make_add_on(const Words& words, std::string_view arch) {
  const bool is_arm = arch == "arm64";
  std::string file(kAddOnSize, '\0');
  file.replace(0, 2, "MZ");
  store_le<uint32_t>(file.data() + 60, kPeHeader);

  char* pe = file.data() + kPeHeader;
  file.replace(kPeHeader, 2, "PE");
  store_le<uint16_t>(pe + 4, is_arm ? 0xaa64 : 0x8664);
  store_le<uint16_t>(pe + 6, 2);  // sections
  store_le<uint16_t>(pe + 20, kOptionalSize);
  store_le<uint16_t>(pe + 22, 0x22);  // executable, and at any address

  char* optional = file.data() + kOptionalHeader;
  store_le<uint16_t>(optional, 0x20b);  // PE32+
  store_le(optional + 4, kFileBlock);  // size of the code
  store_le(optional + 8, kFileBlock);  // size of the data
  store_le(optional + 16, kPage);  // entry point
  store_le(optional + 20, kPage);  // base of the code
  store_le(optional + 32, kPage);
  store_le(optional + 36, kFileBlock);
  store_le<uint32_t>(optional + 56, 3 * kPage);  // size in memory
  store_le(optional + 60, kFileBlock);  // size of the headers
  store_le<uint16_t>(optional + 68, 10);  // an EFI application
  store_le<uint16_t>(optional + 70, 0x160);  // relocatable, and no data is executed
  store_le<uint32_t>(optional + 108, 16);  // data directories

  // The code returns at once.
  add_section(file, 0, ".text", is_arm ? "\xc0\x03\x5f\xd6" : "\xc3", 0x60000020);
  add_section(file, 1, ".cmdline", join(words, " ").substr(0, kFileBlock - 1), 0x40000040);
  return file;
}

// An add-on can also carry an initrd or a device tree, so the whole file is compared.
Result<Words> read_add_on(std::string_view file, std::string_view arch) {
  std::string bare(file.substr(0, kAddOnSize));
  bare.resize(kAddOnSize);
  store_le<uint32_t>(bare.data() + kChecksum, 0);
  store_le<uint64_t>(bare.data() + kCertificateEntry, 0);

  Words words = words_of(bare.c_str() + kWordsAt);
  if (file.size() < kAddOnSize || bare != make_add_on(words, arch))
    return {Code::kInvalid, std::format("it is no add-on with kernel arguments for {}", arch)};
  return words;
}

Result<std::vector<std::string>> choose_add_ons(const Words& words, std::string_view arch,
                                                const std::vector<std::string>& signed_ones,
                                                const std::optional<verify::FirmwareLists>& firmware) {
  std::vector<std::string> chosen;
  Words lacking = words;
  std::string refusal;

  for (const std::string& file : signed_ones) {
    const Result<Words> has = read_add_on(file, arch);
    if (!has.ok() || !std::ranges::includes(words, *has)) continue;

    const Result<> taken = firmware ? verify::check_firmware(as_bytes(file), arch, *firmware) : Result<>();
    if (!taken.ok()) {
      refusal = std::format(" (its firmware refuses one: {})", taken.error().message());
      continue;
    }
    if (std::erase_if(lacking, [&](const std::string& word) { return std::ranges::contains(*has, word); }) > 0)
      chosen.push_back(file);
  }

  if (lacking.empty()) return chosen;
  if (!firmware) return std::vector{make_add_on(words, arch)};
  return {Code::kInvalid,
          std::format("this machine has Secure Boot, and no signature covers the kernel arguments \"{}\"{}: add what "
                      "`steppe-image sign-arguments FILE -sign KEYS` prints to the `boot` block",
                      join(lacking, " "), refusal)};
}

}  // namespace steppe::arguments
