#include "init/machine/hardware_config.h"

#include <algorithm>
#include <cctype>
#include <format>

#include "init/base/byte_size.h"
#include "init/base/text.h"
#include "init/boot/serial_consoles.h"
#include "init/machine/body_reader.h"
#include "init/machine/hardware_lists.h"

namespace steppe::machine {
namespace {

// They fit into one sector beside what else the boot loaders' files hold (init/upgrade/arguments/loader_files.h).
constexpr size_t kMaxBootWordBytes = 400, kOverlayWordBytes = 25;
constexpr size_t kMaxSignatureBytes = 16 << 10;
constexpr std::string_view kSeeLists = "see docs/reference/hardware-settings.md";

bool has_only(std::string_view text, std::string_view punctuation) {
  const auto fits = [&](char c) { return std::isalnum(static_cast<unsigned char>(c)) != 0 || punctuation.contains(c); };
  return !text.empty() && text.size() <= 256 && std::ranges::all_of(text, fits);
}

std::string with_underscores(std::string name) {
  std::ranges::replace(name, '-', '_');
  return name;
}

// Returns "" for an argument that is turned off.
Result<std::string> boot_word(const std::string& written, const std::string& value) {
  const std::string name = with_underscores(written);
  if (!has_only(name, "_.") || !is_hardware_argument(name)) {
    return {Code::kInvalid,
            std::format("\"{:.80}\" is not on the list of arguments that concern hardware: {}", written, kSeeLists)};
  }

  // GRUB and U-Boot pass the words through their shells.
  if (!has_only(value, "_.,:=+/@!-")) {
    return {Code::kInvalid,
            std::format("{} takes true, false, or letters, digits and _.,:=+/@!- without spaces", name)};
  }
  if (name == "console" && value == "screen") return std::string(boot::kScreenOnlyArgument);
  if (name == "console" && value != "false" && !value.starts_with("tty") && !value.starts_with("hvc"))
    return {Code::kInvalid, R"(console takes a device, such as "ttyS1,115200", or "screen")"};

  if (value != "true" && value != "false") return std::format("{}={}", name, value);
  if (name.contains('.')) return std::format("{}={:d}", name, value == "true");
  return value == "true" ? name : std::string();
}

Result<> check_blacklisted(std::string_view name) {
  if (has_only(name, "_-")) return {};
  return {Code::kInvalid, std::format("\"{:.80}\" is no module's name, expected one such as \"uas\"", name)};
}

Result<> check_boot_signature(std::string_view text) {
  if (text.size() <= kMaxSignatureBytes && unbase64(text).value_or("").starts_with("MZ")) return {};
  return {Code::kInvalid, "expected what `steppe-image sign-arguments` prints"};
}

BodyReader::Check one_of_words(std::string_view choices) {
  return [choices](std::string_view text) -> Result<> {
    if (std::ranges::contains(split(choices, ' '), text)) return {};
    return {Code::kInvalid, std::format("is \"{:.80}\", expected one of: {}", text, choices)};
  };
}

BodyReader::Check only_with(std::string_view punctuation, std::string_view example) {
  return [punctuation, example](std::string_view text) -> Result<> {
    if (has_only(text, punctuation)) return {};
    return {Code::kInvalid, std::format("is \"{:.80}\", expected something like \"{}\"", text, example)};
  };
}

void read_sysfs(BodyReader& reader, TextMap& sysfs) {
  TextMap written;
  reader.map("sysfs", written);

  for (const auto& [path, value] : written) {
    const std::string pattern = path.starts_with("/sys/") ? path.substr(5) : path;
    if (!has_only(pattern, "_.:/*-") || !is_hardware_file(pattern)) {
      reader.error("sysfs",
                   std::format("\"{:.80}\" is not on the list of files that concern hardware: {}", path, kSeeLists));
    } else if (!has_only(value, " _.,:+-")) {
      reader.error("sysfs", path + " takes one line of letters, digits, spaces and _.,:+-");
    } else {
      sysfs[pattern] = value == "true" ? "1" : value == "false" ? "0" : value;
    }
  }
}

void read_sysfs_shorthands(BodyReader& reader, TextMap& sysfs) {
  const auto read = [&](std::string_view key, const char* pattern, const BodyReader::Check& check) {
    std::string value;
    reader.text(key, value, check);
    if (!value.empty()) sysfs[pattern] = value;
  };

  read("cpu_governor", "devices/system/cpu/cpufreq/policy*/scaling_governor",
       one_of_words("performance powersave schedutil ondemand conservative"));
  read("cpu_energy_preference", "devices/system/cpu/cpufreq/policy*/energy_performance_preference",
       one_of_words("default performance balance_performance balance_power power"));
  read("transparent_hugepages", "kernel/mm/transparent_hugepage/enabled", one_of_words("always madvise never"));
}

void read_card(BodyReader& reader, CardSettings& card) {
  reader.text("name", card.name, only_with("_.*?-", "eth*"));
  reader.text("driver", card.driver, only_with("_*?-", "e1000e"));
  reader.text("mac", card.mac, only_with(":*?", "02:00:5e:*"));
  card.driver = with_underscores(card.driver);
  card.mac = lower(card.mac);

  TextMap offloads;
  reader.map("offloads", offloads);
  for (const auto& [name, value] : offloads) {
    const Result<> known = one_of_words("rx tx sg tso gso gro lro rxvlan txvlan rxhash")(name);
    if (!known.ok()) reader.error("offloads", "a key " + known.error().message());
    else if (value != "true" && value != "false") reader.error("offloads", name + " takes true or false");
    else card.offloads[name] = value == "true";
  }

  if (bool on = false; reader.flag("eee", on)) card.eee = on;
  if (bool on = true; reader.flag("wake_on_lan", on)) card.wake_on_lan = on;
}

void read_overlays(BodyReader& reader, Overlays& overlays) {
  TextMap written;
  reader.map("overlays", written);

  for (const auto& [name, value] : written) {
    const Result<std::optional<std::string>> overlay = read_overlay(name, value);
    if (!overlay.ok()) reader.error("overlays", overlay.error().message());
    else if (*overlay) overlays[name] = **overlay;
  }
}

void read_zram(BodyReader& reader, ZramSettings& zram) {
  std::string size;
  reader.text("size", size, [&zram](std::string_view text) -> Result<> {
    if (text.ends_with('%')) zram.percent = parse_uint(text.substr(0, text.size() - 1)).value_or(0);
    else zram.bytes = parse_byte_size(text).value_or(Bytes()).count;

    const bool fits = text.ends_with('%') ? zram.percent >= 1 && zram.percent <= 400
                                          : zram.bytes >= Bytes::mib(1).count && zram.bytes <= Bytes::gib(4096).count;
    if (fits) return {};
    return {Code::kInvalid, "expected \"1%\" to \"400%\" of the memory, or a size from \"1MiB\" to \"4TiB\""};
  });
  reader.text("algorithm", zram.algorithm, only_with("-", "zstd"));
}

}  // namespace

void read_boot_settings(BodyReader& reader, BootSettings& settings) {
  TextMap arguments;
  reader.map("arguments", arguments);
  for (const auto& [name, value] : arguments) {
    const Result<std::string> word = boot_word(name, value);
    if (!word.ok()) reader.error("arguments", word.error().message());
    else if (!word->empty()) settings.words.push_back(*word);
  }

  // The kernel's own module_blacklist= counts only once, and signed add-ons may each bring their modules.
  std::vector<std::string> modules;
  reader.texts("blacklist", modules, check_blacklisted);
  for (const std::string& name : modules) settings.words.push_back("modprobe.blacklist=" + with_underscores(name));

  std::ranges::sort(settings.words);
  settings.words.erase(std::ranges::unique(settings.words).begin(), settings.words.end());
  read_overlays(reader, settings.overlays);
  const size_t limit = kMaxBootWordBytes - (settings.overlays.empty() ? 0 : kOverlayWordBytes);
  if (const size_t size = join(settings.words, " ").size(); size > limit) {
    reader.error("arguments",
                 std::format("with the blacklist they take {} bytes of the command line, at most {}", size, limit));
  }

  reader.texts("signatures", settings.signatures, check_boot_signature);
  for (std::string& signature : settings.signatures) signature = unbase64(signature).value_or("");
}

void read_hardware_settings(BodyReader& reader, HardwareSettings& settings) {
  read_sysfs(reader, settings.sysfs);
  read_sysfs_shorthands(reader, settings.sysfs);
  reader.blocks("card", only_with("_-", "onboard"),
                [&](BodyReader& inner, const std::string& label) { read_card(inner, settings.cards[label]); });
  reader.block("zram", [&](BodyReader& inner) { read_zram(inner, settings.zram.emplace()); });
}

}  // namespace steppe::machine
