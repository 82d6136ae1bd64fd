#include "init/machine/network/wifi.h"

#include <openssl/evp.h>
#include <signal.h>

#include <algorithm>
#include <array>
#include <format>

#include "init/base/text.h"
#include "init/io/wait.h"
#include "init/json/writer.h"
#include "init/sys/kernel/descriptor_io.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::network {
namespace {

using Security = WifiNetwork::Security;

constexpr const char* kSupplicant = "usr/sbin/wpa_supplicant";
constexpr const char* kSupplicantConfig = "wpa_supplicant.conf";
constexpr Duration kWifiLook = std::chrono::seconds(2), kWifiPatience = std::chrono::seconds(30),
                   kSupplicantEnd = std::chrono::seconds(3);
constexpr size_t kLongestSupplicantLine = 4096, kKeyDigits = 64;

std::string in_quotes(std::string_view text) {
  std::string out;
  json::append_quoted(&out, text);
  return out;
}

// IEEE 802.11, J.4.1.
std::string wpa2_key(const WifiNetwork& network) {
  constexpr int kRounds = 4096;
  std::array<unsigned char, kKeyDigits / 2> key{};
  PKCS5_PBKDF2_HMAC_SHA1(network.passphrase.data(), static_cast<int>(network.passphrase.size()),
                         reinterpret_cast<const unsigned char*>(network.name.data()),
                         static_cast<int>(network.name.size()), kRounds, key.size(), key.data());
  return hex(std::as_bytes(std::span(key)));
}

std::string security_lines(const WifiNetwork& network) {
  if (network.security == Security::kOpen) return "key_mgmt=NONE\n";
  const bool is_key = network.passphrase.size() == kKeyDigits;
  const bool wpa2 = network.security != Security::kWpa3, wpa3 = network.security != Security::kWpa2 && !is_key;
  // WPA3 demands protected management frames.
  std::string out = std::format("proto=RSN\nkey_mgmt={}{}\nieee80211w={}\n", wpa2 ? "WPA-PSK WPA-PSK-SHA256 " : "",
                                wpa3 ? "SAE" : "", wpa2 ? 1 : 2);
  // All in hexadecimal: between quotes, some characters would begin a comment.
  if (wpa2) out += std::format("psk={}\n", is_key ? network.passphrase : wpa2_key(network));
  if (wpa3) out += std::format("sae_password={}\n", hex(as_bytes(network.passphrase)));
  return out;
}

// Empty when there is none.
std::string first_wireless_device() {
  const Result<kernel::Beneath> sysfs = kernel::Beneath::at("/sys", kernel::Beneath::Links::kFollow);
  if (!sysfs.ok()) return "";
  for (const kernel::DirectoryEntry& entry : sysfs->list("class/net").value_or(std::vector<kernel::DirectoryEntry>())) {
    if (sysfs->stat(std::format("class/net/{}/phy80211", entry.name)).ok()) return entry.name;
  }
  return "";
}

// brcmfmac, as on a Raspberry Pi, has WPA3 only in its firmware, which wpa_supplicant 2.10 cannot use.
bool lacks_wpa3(const std::string& device) {
  const std::string event = kernel::read_host_file(std::format("/sys/class/net/{}/device/uevent", device)).value_or("");
  return std::ranges::contains(split(event, '\n'), "DRIVER=brcmfmac");
}

class WifiKeeper {
 public:
  WifiKeeper(WifiPlace place, WifiSettings settings, std::stop_token stop)
      : place_(std::move(place)), settings_(std::move(settings)), stop_(std::move(stop)) {}

  io::Task<void> run() {
    // A card takes a moment to appear, and the extensions of a machine without a disk come later.
    const MonoTime patient_until = place_.loop.now() + kWifiPatience;
    do {
      const auto extension = kernel::Beneath::at(place_.extension);
      const std::string device = first_wireless_device();
      if (!extension.ok() || !extension->stat(kSupplicant).ok()) {
        show("the extension \"wifi\" is not there: build the image with -var wifi=MAKER");
      } else if (!device.empty()) {
        if (const Result<> ended = co_await supplicate(device); !ended.ok() && !stop_.stop_requested())
          show(ended.error().message());
      } else if (place_.loop.now() > patient_until) {
        show("there is no wireless device: is the extension for this Wi-Fi adapter's maker?");
      }
    } while ((co_await io::sleep_for(place_.loop, kWifiLook, stop_)).ok());
  }

 private:
  void show(const std::string& text) {
    if (std::exchange(shown_, text) != text) place_.show("wifi: " + text);
  }

  io::Task<Result<>> supplicate(std::string device) {
    STEPPE_CO_TRY_VOID(place_.run.write(kSupplicantConfig, as_bytes(supplicant_config(settings_)), 0600));
    STEPPE_CO_TRY(kernel::Pipe output, kernel::make_pipe());
    const io::SpawnOptions options{
        .program = std::format("{}/{}", place_.extension, kSupplicant),
        .arguments = {"-D", "nl80211", "-i", device, "-c", std::format("{}/{}", place_.run_path, kSupplicantConfig)},
        .environment = {std::format("LD_LIBRARY_PATH={0}/usr/lib/x86_64-linux-gnu:{0}/usr/lib/aarch64-linux-gnu",
                                    place_.extension)},
        .descriptors = {{output.write.get(), 1}, {output.write.get(), 2}}};
    STEPPE_CO_TRY(const std::unique_ptr<io::Child> child, place_.processes.spawn(options));
    output.write.reset();
    const bool by_itself = co_await read_output(output.read.get(), device);
    (void)child->signal(SIGTERM);
    STEPPE_CO_TRY(const io::ExitStatus status, co_await child->wait(io::Deadline::in(place_.loop, kSupplicantEnd)));
    if (!by_itself) co_return Result<>();
    co_return Error(Code::kUnavailable, std::format("wpa_supplicant on {} ended with code {}, signal {}", device,
                                                    status.code, status.signal));
  }

  // Returns true at the output's end, and false when the device is gone or the stop has come.
  io::Task<bool> read_output(int fd, std::string device) {
    std::string text;
    std::array<std::byte, 1024> buffer;
    io::Deadline silence = io::Deadline::in(place_.loop, kWifiPatience, stop_);
    for (WifiNews::Kind state = WifiNews::Kind::kLeft; !stop_.stop_requested() && first_wireless_device() == device;) {
      if (!(co_await io::wait_ready(place_.loop, fd, io::Readiness::kReadable, silence)).ok()) {
        if (state == WifiNews::Kind::kLeft && !stop_.stop_requested())
          show(std::format("{} finds none of its networks: check their names and wifi_country{}", device,
                           lacks_wpa3(device) ? ". This radio cannot join a network that has only WPA3" : ""));
        silence.at = place_.loop.now() + kWifiPatience;
        continue;
      }
      const size_t count = kernel::read_now(fd, buffer).value_or(0);
      if (count == 0) co_return true;
      text.append(as_text({buffer.data(), count}));
      for (size_t end = text.find('\n'); end != std::string::npos; end = text.find('\n')) {
        const WifiNews news = read_supplicant_line(settings_, std::string_view(text).substr(0, end));
        text.erase(0, end + 1);
        silence.at = place_.loop.now() + kWifiPatience;
        if (news.kind == WifiNews::Kind::kNone ||
            (news.kind == WifiNews::Kind::kLeft && state != WifiNews::Kind::kJoined))
          continue;
        state = news.kind;
        show(news.text);
      }
      if (text.size() > kLongestSupplicantLine) text.clear();
    }
    co_return false;
  }

  const WifiPlace place_;
  const WifiSettings settings_;
  const std::stop_token stop_;
  std::string shown_;
};

}  // namespace

std::string supplicant_config(const WifiSettings& settings) {
  std::string out = "sae_pwe=2\np2p_disabled=1\n";  // both of WPA3's ways to derive its secret
  if (!settings.country.empty()) out += std::format("country={}\n", settings.country);
  size_t priority = settings.networks.size();
  for (const WifiNetwork& network : settings.networks) {
    out += std::format("network={{\nssid={}\nscan_ssid={}\npriority={}\n{}}}\n", hex(as_bytes(network.name)),
                       network.hidden ? 1 : 0, priority--, security_lines(network));
  }
  return out;
}

WifiNews read_supplicant_line(const WifiSettings& settings, std::string_view line) {
  // "wlan0: EVENT ...". Later in the line stands what access points call themselves, which may be anything.
  const size_t colon = line.find(": ");
  if (colon == std::string_view::npos) return {};
  line.remove_prefix(colon + 2);
  if (line.starts_with("CTRL-EVENT-DISCONNECTED")) return {WifiNews::Kind::kLeft, "the connection is lost"};
  const bool joined = line.starts_with("CTRL-EVENT-CONNECTED");
  const size_t id = line.find("id=");
  if ((!joined && !line.starts_with("CTRL-EVENT-SSID-TEMP-DISABLED")) || id == std::string_view::npos) return {};
  const Result<uint64_t> number = parse_uint(line.substr(id + 3, line.find(' ', id) - id - 3));
  if (!number.ok() || *number >= settings.networks.size()) return {};
  const std::string name = in_quotes(settings.networks[*number].name);
  if (joined) return {WifiNews::Kind::kJoined, std::format("joined {}", name)};
  // Under WPA3 an access point gives no reason that tells a wrong passphrase from others.
  return {WifiNews::Kind::kRefused, line.ends_with("reason=WRONG_KEY")
                                        ? std::format("the passphrase for {} is wrong", name)
                                        : std::format("{} refuses this machine: the passphrase may be wrong", name)};
}

io::Task<void> keep_wifi(WifiPlace place, WifiSettings settings, std::stop_token stop) {
  WifiKeeper keeper(std::move(place), std::move(settings), std::move(stop));
  co_await keeper.run();
}

}  // namespace steppe::network
