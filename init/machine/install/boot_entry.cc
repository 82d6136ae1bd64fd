#include "init/machine/install/boot_entry.h"
#include "init/machine/boot_server.h"

#include <fcntl.h>

#include <algorithm>
#include <format>

namespace steppe::install {
namespace {

constexpr std::string_view kGlobalVariables = "8be4df61-93ca-11d2-aa0d-00e098032b8c";
constexpr size_t kVariableAttributes = 4;  // bytes before the value in efivarfs
constexpr size_t kDescriptionAt = 6;
constexpr uint16_t kMostBootEntries = 0x100;

template <class T>
void put_number(std::string& out, T number) {
  out.resize(out.size() + sizeof number);
  store_le(out.data() + out.size() - sizeof number, number);
}

std::string ucs2(std::string_view ascii) {
  std::string out;
  for (const char c : ascii) out += {c, '\0'};
  return out.append(2, '\0');
}

std::string path_node(char type, char subtype, std::string_view content) {
  std::string out{type, subtype};
  put_number(out, static_cast<uint16_t>(4 + content.size()));
  return out.append(content);
}

// Empty when there is none.
Result<std::string> read_boot_variable(const kernel::Beneath& variables, std::string_view name) {
  const Result<std::string> bytes = variables.read(std::format("{}-{}", name, kGlobalVariables), Bytes::kib(64));
  if (bytes.ok()) return bytes->substr(std::min(kVariableAttributes, bytes->size()));
  return bytes.error().code() == Code::kNotFound ? Result<std::string>(std::string()) : bytes;
}

Result<> write_boot_variable(const kernel::Beneath& variables, std::string_view name, std::string_view value) {
  std::string bytes;
  put_number(bytes, uint32_t{7});  // non-volatile, for boot services and at run time
  bytes += value;

  STEPPE_TRY(const kernel::Fd file,
             variables.open(std::format("{}-{}", name, kGlobalVariables), O_WRONLY | O_CREAT, 0644));
  return kernel::write_all(file, name, as_bytes(bytes));
}

std::string entry_name(uint16_t number) { return std::format("Boot{:04X}", number); }

bool is_network_entry(const kernel::Beneath& variables, uint16_t number) {
  const std::string option = read_boot_variable(variables, entry_name(number)).value_or("");
  return machine::is_network_option(std::string(kVariableAttributes, '\0') + option);
}

Result<uint16_t> entry_number(const kernel::Beneath& variables) {
  std::optional<uint16_t> unused;
  for (uint16_t number = 0; number < kMostBootEntries; ++number) {
    STEPPE_TRY(const std::string option, read_boot_variable(variables, entry_name(number)));
    if (option.find(ucs2("Steppe")) == kDescriptionAt) return number;
    if (option.empty() && !unused) unused = number;
  }

  if (!unused) return {Code::kExhausted, "the firmware has no free boot entry"};
  return *unused;
}

}  // namespace

std::string load_option(const machine::Partition& esp, std::string_view loader) {
  std::string partition;
  put_number(partition, esp.number);
  put_number(partition, esp.first);
  put_number(partition, esp.last - esp.first + 1);
  partition += as_text(esp.unique);
  partition += "\x02\x02";  // of a GPT, known by its GUID

  std::string file = std::format("/{}", loader);
  std::ranges::replace(file, '/', '\\');
  const std::string path = path_node(4, 1, partition) + path_node(4, 4, ucs2(file)) + path_node(0x7f, '\xff', "");

  std::string option;
  put_number(option, uint32_t{1});  // LOAD_OPTION_ACTIVE
  put_number(option, static_cast<uint16_t>(path.size()));
  return option + ucs2("Steppe") + path;
}

Result<std::string> add_boot_entry(const kernel::Beneath& variables, const std::string& option, BootPlace place) {
  STEPPE_TRY(const uint16_t number, entry_number(variables));
  STEPPE_TRY(const std::string former, read_boot_variable(variables, "BootOrder"));
  STEPPE_TRY_VOID(write_boot_variable(variables, entry_name(number), option));

  std::string ahead, own, behind;
  put_number(own, number);
  for (size_t at = 0; at + 2 <= former.size(); at += 2) {
    const auto other = load_le<uint16_t>(&former[at]);
    if (other == number) continue;

    const bool stays_ahead = place == BootPlace::kBehindNetwork && is_network_entry(variables, other);
    (stays_ahead ? ahead : behind).append(former, at, 2);
  }

  STEPPE_TRY_VOID(write_boot_variable(variables, "BootOrder", ahead + own + behind));
  if (place == BootPlace::kFirstAndNext) STEPPE_TRY_VOID(write_boot_variable(variables, "BootNext", own));
  return entry_name(number);
}

}  // namespace steppe::install
