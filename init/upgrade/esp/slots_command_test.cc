#include "init/upgrade/esp/slots_command.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <ranges>
#include <set>

#include "image/sign/authenticode.h"
#include "image/sign/key_variables.h"
#include "image/uki/assemble.h"
#include "image/uki/pe.h"
#include "init/io/path_file.h"
#include "init/upgrade/delta/delta.h"
#include "init/sys/kernel/fd.h"
#include "init/upgrade/esp/firmware_update.h"
#include "init/upgrade/esp/uboot_variables.h"
#include "init/upgrade/tryboot.h"

namespace steppe::esp {
namespace {

// Our own builder's image of a version, signed by `signer`.
struct Signer {
  sign::PrivateKey key = *sign::PrivateKey::generate(2048);
  sign::Certificate certificate = *sign::Certificate::self_signed(key, "release");
};

std::string make_image(const std::string& version, const Signer& signer, uint64_t security = 1, const std::string& arch = "x86-64",
                       const std::vector<upgrade::Extension>& extensions = {}, bool unlocks_disks = false) {
  upgrade::Manifest manifest{.version = version, .arch = arch, .security_version = security, .kernel = "6.12"};
  manifest.extensions = extensions;
  manifest.unlocks_disks = unlocks_disks;
  const std::string stub = *io::read_path("/usr/lib/systemd/boot/efi/linuxx64.efi.stub", Bytes::mib(8));
  const std::string kernel = *io::read_path("/usr/lib/systemd/boot/efi/systemd-bootx64.efi", Bytes::mib(8));  // stands in for one
  auto file = uki::assemble(as_bytes(stub), {{".linux", kernel},
                                             {".initrd", std::string(3001, 'i')},
                                             {".cmdline", "quiet"},
                                             {".osrel", "ID=steppe\nIMAGE_ID=steppe\nIMAGE_VERSION=" + version + "\n"},
                                             {".steppe", *upgrade::encode_manifest(manifest)}});
  return *sign::sign_program(as_bytes(*file), signer.key, signer.certificate);
}

// A whole extension, with the hash tree over its data.
std::string make_extension(const std::string& name, const Signer& signer, const std::string& arch = "any") {
  extension::Record record{.name = name, .version = "7", .arch = arch};
  const std::string data(200 * extension::kBlock, name[0]);
  const extension::HashTree tree = *extension::make_tree(as_bytes(data), {});
  record.data_size = data.size(), record.root = tree.root;
  const std::string frame = *extension::encode_record(record);
  return *extension::encode_header(frame, *sign::sign_digest(sign::sha256(as_bytes(frame)), signer.key, signer.certificate)) + data + tree.bytes;
}

std::string manifest_bytes(const std::string& version) {
  return *upgrade::encode_manifest({.version = version, .arch = "x86-64", .security_version = 1, .kernel = "6.12"});
}

void put(const std::string& path, std::string_view bytes) {
  std::ofstream file(path, std::ios::binary | std::ios::trunc);
  file.write(bytes.data(), static_cast<std::streamsize>(bytes.size()));
  ASSERT_TRUE(file.good()) << path;
}

std::string variable(std::string_view text) {
  std::string bytes(4, '\x06');
  for (const char c : text) bytes += {c, '\0'};
  return bytes + std::string(2, '\0');
}

// Hears what PID 1 would be told.
class Parent {
 public:
  explicit Parent(const std::string& path) : socket_(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0)) {
    sockaddr_un address = {};
    address.sun_family = AF_UNIX;
    path.copy(address.sun_path, sizeof address.sun_path - 1);
    EXPECT_EQ(::bind(socket_.get(), reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
    ::setenv("NOTIFY_SOCKET", path.c_str(), 1);
  }
  ~Parent() { ::unsetenv("NOTIFY_SOCKET"); }
  std::string heard() {
    char bytes[512];
    const ssize_t size = ::recv(socket_.get(), bytes, sizeof bytes, MSG_DONTWAIT);
    return size < 0 ? "" : std::string(bytes, static_cast<size_t>(size));
  }

 private:
  kernel::Fd socket_;
};
constexpr std::string_view kX509("\xa1\x59\xc0\xa5\xe4\x94\xa7\x4a\x87\xb5\xab\x15\x5c\x2b\xf0\x72", 16);  // EFI_CERT_X509_GUID
constexpr std::string_view kSha256("\x26\x16\xc4\xc1\x4c\x50\x92\x40\xac\xa9\x41\xf9\x36\x93\x43\x28", 16);  // EFI_CERT_SHA256_GUID

// A machine in a directory: an ESP (no FAT, so what a cut does to one is not here), variables, keys, the running manifest.
class SlotsTest : public testing::Test {
 protected:
  SlotsTest() {
    char name[] = "/tmp/steppe-slots-XXXXXX";
    root_ = ::mkdtemp(name);
    for (const char* part : {"/efi/EFI/Linux", "/keys", "/vars"}) std::filesystem::create_directories(root_ + part);
    put(root_ + "/keys/image.crt", signer().certificate.pem());
    places_ = {root_ + "/efi", root_ + "/manifest", root_ + "/vars", {root_ + "/absent", root_ + "/keys"}, root_ + "/lock", root_ + "/states", {root_ + "/extensions"}, root_ + "/extension-keys"};
    runs("1.0");
    put(slot("steppe-1.0.efi"), make_image("1.0", signer()));
  }
  ~SlotsTest() override { std::filesystem::remove_all(root_); }

  static const Signer& signer() {
    static const Signer one;
    return one;
  }
  std::string slot(const std::string& name) const { return root_ + "/efi/EFI/Linux/" + name; }
  void runs(const std::string& version) { put(root_ + "/manifest", manifest_bytes(version)); }
  void loader(std::string_view entry, std::string_view counted) {
    put(root_ + "/vars/LoaderEntrySelected-" + std::string(kLoaderGuid), variable(entry));
    put(root_ + "/vars/LoaderBootCountPath-" + std::string(kLoaderGuid), variable(counted));
  }
  // A variable of Secure Boot with one entry.
  void firmware(const std::string& name, std::string_view type, std::string_view data) {
    std::string bytes(4, '\x27');
    bytes += type;
    for (const uint64_t size : {44 + data.size(), size_t{0}, 16 + data.size()}) {
      char field[4];
      store_le(field, static_cast<uint32_t>(size));
      bytes.append(field, 4);
    }
    put(root_ + "/vars/" + name + "-" + std::string(kImageSecurityGuid), bytes + std::string(16, 'o') + std::string(data));
  }
  // Exit code and standard output.
  std::pair<int, std::string> run(const std::vector<std::string>& words) {
    testing::internal::CaptureStdout();
    testing::internal::CaptureStderr();
    const int code = slots_command(words, places_);
    log_ = testing::internal::GetCapturedStderr();
    return {code, testing::internal::GetCapturedStdout()};
  }
  // Returns what `rebuild` prints for a delta against a file with the same bytes as this one.
  std::string rebuild_from(const std::string& path) {
    const std::string base = *io::read_path(path, Bytes::mib(8)), target = base + "more";
    put(root_ + "/target", target);
    EXPECT_TRUE(delta::make({path, root_ + "/target", root_ + "/delta"}, Bytes::kib(64)).ok());

    const auto [code, out] = run({"rebuild", sign::sha256_hex(as_bytes(base)), root_ + "/delta", root_ + "/rebuilt", std::to_string(target.size())});
    EXPECT_TRUE(code != 0 || *io::read_path(root_ + "/rebuilt", Bytes::mib(8)) == target);
    return out;
  }
  std::set<std::string> names() const {
    std::set<std::string> out;
    for (const auto& entry : std::filesystem::directory_iterator(root_ + "/efi/EFI/Linux")) {
      const std::string name = entry.path().filename();
      if (name.ends_with(".efi") || name.ends_with(".part")) out.insert(name);
    }
    return out;
  }
  using Names = std::set<std::string>;

  std::string root_, log_;
  Places places_;
};

TEST_F(SlotsTest, a_new_image_is_staged_tried_and_blessed) {
  put(root_ + "/new", make_image("2.0", signer()));
  auto [code, out] = run({"stage", root_ + "/new"});
  EXPECT_EQ(code, 0) << out << log_;
  EXPECT_EQ(out, "{\"Summary\":\"version 2.0 staged\",\"Reboot\":\"firmware\"}\n");
  EXPECT_EQ(names(), (Names{"steppe-1.0.efi", "steppe-2.0+3.efi"}));

  // The loader counted it and it runs.
  std::filesystem::rename(slot("steppe-2.0+3.efi"), slot("steppe-2.0+2-1.efi"));
  runs("2.0");
  loader("steppe-2.0.efi", "\\EFI\\Linux\\steppe-2.0+2-1.efi");
  std::tie(code, out) = run({"list"});
  EXPECT_EQ(code, 0) << out;
  EXPECT_NE(out.find("\"File\":\"steppe-2.0+2-1.efi\",\"Version\":\"2.0\",\"State\":\"trial\",\"Running\":true,\"Next\":true,\"TriesLeft\":2"), std::string::npos) << out;
  EXPECT_NE(out.find("\"Trial\":true"), std::string::npos) << out;
  EXPECT_EQ(out.find("slots.a"), std::string::npos) << "the record is no slot";
  put(root_ + "/newer", make_image("3.0", signer()));
  EXPECT_EQ(run({"stage", root_ + "/newer"}).first, 1) << "not during a trial";
  std::tie(code, out) = run({"bless"});
  EXPECT_EQ(code, 0) << out;
  EXPECT_EQ(names(), (Names{"steppe-1.0.efi", "steppe-2.0.efi"}));
  EXPECT_NE(run({"list"}).second.find("\"SecurityFloor\":1"), std::string::npos) << "remembered";
}

// A board whose firmware cannot rename, and which runs version 1.0.
class UBootTest : public SlotsTest {
 protected:
  UBootTest() {
    put(root_ + "/vars/LoaderFirmwareInfo-" + std::string(kLoaderGuid), variable("Das U-Boot 8229.256"));
    put(variables(), with_requested_entry("", ""));
    put(root_ + "/new", make_image("2.0", signer()));
  }
  std::string variables() const { return root_ + "/efi/ubootefi.var"; }
  std::string held() const { return io::read_path(root_ + "/efi/loader/entries/before-trial.conf", Bytes::kib(1)).value_or(""); }
  // What the loader does. Returns the version that it starts.
  std::string load() {
    const std::string file = *io::read_path(variables(), Bytes::kib(4)), entry = held();
    put(variables(), with_requested_entry(file, ""));

    std::string image = requested_entry(file);
    for (const std::string& name : names())
      if (image.empty() && entry.contains("efi /EFI/Linux/" + name + "\n")) image = name;
    for (const std::string& name : names() | std::views::reverse)
      if (image.empty() && !name.contains("+0")) image = name;
    return upgrade::parse_slot_name(image)->version;
  }
  std::string start() {
    std::string version = load();
    runs(version);
    run({"boot"});
    return version;
  }
};

TEST_F(UBootTest, an_image_whose_kernel_panics_gets_three_tries) {
  ASSERT_EQ(run({"stage", root_ + "/new"}).first, 0) << log_;
  for (const char* name : {"steppe-2.0+2-1.efi", "steppe-2.0+1-2.efi", "steppe-2.0+0-3.efi"}) {
    EXPECT_EQ(load(), "2.0");
    EXPECT_EQ(start(), "1.0");
    EXPECT_EQ(names(), (Names{"steppe-1.0.efi", name}));
  }
  EXPECT_EQ(held(), "");
  EXPECT_EQ(start(), "1.0");
  EXPECT_EQ(run({"stage", root_ + "/new"}).first, 1) << "it is refused";
}

TEST_F(UBootTest, a_good_image_outlasts_a_power_cut_and_is_blessed) {
  ASSERT_EQ(run({"stage", root_ + "/new"}).first, 0) << log_;
  EXPECT_EQ(start(), "2.0");
  EXPECT_EQ(start(), "2.0");
  EXPECT_EQ(names(), (Names{"steppe-1.0.efi", "steppe-2.0+1-2.efi"}));
  ASSERT_EQ(run({"bless"}).first, 0) << log_;
  EXPECT_EQ(held(), "");
  EXPECT_EQ(start(), "2.0");

  // A step back that never comes up returns to the image that was set aside.
  ASSERT_EQ(run({"revert"}).first, 0) << log_;
  for (uint32_t i = 0; i < upgrade::kTries; ++i) {
    EXPECT_EQ(load(), "1.0");
    EXPECT_EQ(start(), "2.0");
  }
  EXPECT_TRUE(names().contains("steppe-2.0.efi"));
}

TEST_F(UBootTest, a_trial_that_is_turned_back_is_not_started_again) {
  ASSERT_EQ(run({"stage", root_ + "/new"}).first, 0) << log_;
  EXPECT_EQ(start(), "2.0");
  ASSERT_EQ(run({"revert"}).first, 0) << log_;
  EXPECT_EQ(start(), "1.0");
}

TEST_F(UBootTest, a_try_that_the_firmware_has_counted_is_not_counted_again) {
  ASSERT_EQ(run({"stage", root_ + "/new"}).first, 0) << log_;
  std::filesystem::rename(slot("steppe-2.0+3.efi"), slot("steppe-2.0+2-1.efi"));
  EXPECT_EQ(start(), "2.0");
  EXPECT_EQ(names(), (Names{"steppe-1.0.efi", "steppe-2.0+2-1.efi"}));
}

TEST_F(UBootTest, other_firmware_is_not_held_back) {
  ASSERT_EQ(run({"stage", root_ + "/new"}).first, 0) << log_;
  put(root_ + "/vars/LoaderFirmwareInfo-" + std::string(kLoaderGuid), variable("EDK II 1.00"));
  run({"boot"});
  EXPECT_EQ(held(), "");
}

// A Raspberry Pi's card in directories, with version 1.0 on partition 2.
class CardTest : public SlotsTest {
 protected:
  CardTest() {
    places_.command_line = root_ + "/cmdline";
    places_.sides = root_ + "/card";
    places_.reboot_argument = root_ + "/reboot";
    std::filesystem::remove_all(root_ + "/efi/EFI");
    for (const char* side : {"/card/2", "/card/3"}) std::filesystem::create_directories(root_ + side);
    put(root_ + "/efi/autoboot.txt", upgrade::tryboot::format_autoboot({.always = 2, .once = 3}));
    for (const char* name : {"config.txt", "kernel.img", "initrd.img", "args.txt", "start4.elf", "u-boot.bin"})
      put(root_ + "/card/2/" + name, name);
    put(root_ + "/card/2/steppe.efi", make_image("1.0", signer()));
    put(root_ + "/new", make_image("2.0", signer()));
    put(places_.command_line, "steppe.boot_side=2");
  }
  std::string file(const std::string& path) const { return io::read_path(root_ + path, Bytes::mib(8)).value_or("absent"); }
  // What U-Boot and PID 1 do. Returns the version that runs.
  std::string restart() {
    std::filesystem::remove(places_.reboot_argument);
    const upgrade::tryboot::Autoboot autoboot = *upgrade::tryboot::parse_autoboot(file("/efi/autoboot.txt"));
    const bool once = std::filesystem::remove(root_ + "/card/" + std::to_string(autoboot.once) + "/TRY");
    const uint32_t side = once ? autoboot.once : autoboot.always;
    put(places_.command_line, "steppe.boot_side=" + std::to_string(side) + (once ? " steppe.boot_counted=once" : ""));
    std::string version = side == 2 ? "1.0" : "2.0";
    runs(version);
    run({"boot"});
    return version;
  }
  void expect(const std::vector<std::string>& words, int code, std::string_view text) {
    const auto [got, out] = run(words);
    EXPECT_EQ(got, code) << out << log_;
    EXPECT_TRUE(out.contains(text)) << out << log_;
  }
};

TEST_F(CardTest, an_image_is_staged_tried_blessed_and_turned_back) {
  expect({"stage", root_ + "/card/2/steppe.efi"}, 0, R"(is here already","Reboot":"")");
  expect({"stage", root_ + "/new"}, 0, R"("Reboot":"tryboot")");
  EXPECT_EQ(file("/reboot"), "0 tryboot");
  EXPECT_EQ(file("/card/3/initrd.img"), std::string(3001, 'i'));
  EXPECT_EQ(file("/card/3/args.txt"), "steppe_arguments=quiet\n");
  EXPECT_EQ(file("/card/3/u-boot.bin"), "u-boot.bin");
  expect({"stage", root_ + "/new"}, 0, "is staged");
  expect({"list"}, 0, R"("Version":"2.0","State":"pending","Running":false,"Next":true,"TriesLeft":3)");
  for (int i = 0; i < 4; ++i) {
    ASSERT_EQ(restart(), "2.0");
    EXPECT_TRUE(log_.contains("this is a trial: partition 3")) << log_;
    expect({"return-try"}, 0, "costs no try");
  }
  expect({"list"}, 0, R"("Trial":true)");
  expect({"stage", root_ + "/new"}, 1, "a trial is running");
  expect({"bless"}, 0, "version 2.0 is good");
  EXPECT_EQ(file("/card/3/TRY") + file("/reboot"), "absentabsent");
  ASSERT_EQ(restart(), "2.0");
  expect({"try", "1.0"}, 1, "a step back must be asked for");
  expect({"revert"}, 0, "back to version 1.0");
  ASSERT_EQ(restart(), "1.0");
  expect({"bless"}, 0, "version 1.0 is good");
  EXPECT_EQ(restart(), "1.0");
  expect({"stage", root_ + "/new"}, 1, "was turned back");
}

TEST_F(CardTest, an_image_that_fails_three_times_is_refused_until_it_is_forgiven) {
  expect({"stage", root_ + "/new"}, 0, "staged");
  for (int i = 0; i < 3; ++i) {
    ASSERT_EQ(restart(), "2.0");
    ASSERT_EQ(restart(), "1.0");
  }
  EXPECT_EQ(restart(), "1.0");
  expect({"list"}, 0, R"("Version":"2.0","State":"bad","Running":false,"Next":false)");
  expect({"stage", root_ + "/new"}, 1, "was tried here and failed");
  expect({"forgive", hex(upgrade::sha256(as_bytes(file("/new"))))}, 0, "no longer refused");
  expect({"try", "3.0"}, 1, "has no version 3.0");
  expect({"try", "2.0"}, 0, "tryboot");
  ASSERT_EQ(restart(), "2.0");
  expect({"revert"}, 0, "the trial ended as bad");
  EXPECT_EQ(restart() + restart(), "1.01.0");
}

TEST_F(CardTest, a_foreign_image_and_a_request_that_stays_change_nothing) {
  put(root_ + "/foreign", make_image("2.0", Signer()));
  expect({"stage", root_ + "/foreign"}, 1, "the new image");
  EXPECT_TRUE(std::filesystem::is_empty(root_ + "/card/3"));
  expect({"stage", root_ + "/new"}, 0, "staged");
  run({"boot"});
  EXPECT_TRUE(log_.contains("did not take the request to try version 2.0")) << log_;
  EXPECT_FALSE(upgrade::tryboot::format_arguments("a=\"b c\"").ok());
}

TEST_F(SlotsTest, an_image_needs_its_extensions_to_be_staged_and_to_be_good) {
  const upgrade::Extension nic{.name = "nic", .digest = upgrade::sha256(as_bytes("bytes")), .size = 5};
  put(root_ + "/new", make_image("2.0", signer(), 1, "x86-64", {nic}));
  auto [code, out] = run({"stage", root_ + "/new"});
  EXPECT_EQ(code, 1);
  EXPECT_NE(out.find("\"not found\""), std::string::npos) << out;
  EXPECT_NE(out.find("extension nic"), std::string::npos) << out;
  std::filesystem::create_directories(root_ + "/extensions");
  put(root_ + "/extensions/nic.ext", "bytEs");
  std::tie(code, out) = run({"stage", root_ + "/new"});
  EXPECT_NE(out.find("\"corrupt\""), std::string::npos) << out;
  EXPECT_EQ(names(), (Names{"steppe-1.0.efi"}));
  put(root_ + "/extensions/nic.ext", "bytes");
  EXPECT_EQ(run({"stage", root_ + "/new"}).first, 0);
  EXPECT_EQ(names(), (Names{"steppe-1.0.efi", "steppe-2.0+3.efi"}));

  std::filesystem::rename(slot("steppe-2.0+3.efi"), slot("steppe-2.0+2-1.efi"));
  upgrade::Manifest running{.version = "2.0", .arch = "x86-64", .security_version = 1, .kernel = "6.12"};
  running.extensions = {nic};
  put(root_ + "/manifest", *upgrade::encode_manifest(running));
  loader("steppe-2.0.efi", "\\EFI\\Linux\\steppe-2.0+2-1.efi");
  std::tie(code, out) = run({"bless"});
  EXPECT_NE(out.find("nobody looked at the extensions"), std::string::npos) << out;
  put(root_ + "/states", extension::encode_states({{"nic", extension::Condition::kRefused, "signed by a stranger"}}));
  std::tie(code, out) = run({"bless"});
  EXPECT_EQ(code, 1);
  EXPECT_NE(out.find("not good while its extensions are not: nic refused: signed by a stranger"), std::string::npos) << out;
  EXPECT_EQ(names(), (Names{"steppe-1.0.efi", "steppe-2.0+2-1.efi"}));
  put(root_ + "/states", extension::encode_states({{"nic", extension::Condition::kMounted, "/x"}, {"nvidia-open", extension::Condition::kMissing, ""}}));
  EXPECT_TRUE(run({"bless"}).second.contains("nvidia-open missing"));
  places_.chosen_extensions = [] { return extension::choose(extension::Names{"nic", "nvidia"}, {}); };
  EXPECT_EQ(run({"bless"}).first, 0);
  EXPECT_EQ(names(), (Names{"steppe-1.0.efi", "steppe-2.0.efi"}));
}

// A new image, and then what it asked for: the natural order.
TEST_F(SlotsTest, an_image_is_staged_without_the_extensions_that_are_not_used) {
  put(root_ + "/new", make_image("2.0", signer(), 1, "x86-64", {{.name = "gpu", .size = 1}}));
  places_.chosen_extensions = [] { return extension::choose(extension::Names{"gpu"}, {}); };
  EXPECT_TRUE(run({"stage", root_ + "/new"}).second.contains("needs an extension"));

  places_.chosen_extensions = [] { return extension::choose(extension::Names{"shares"}, {}); };
  EXPECT_EQ(run({"stage", root_ + "/new"}).first, 0);
  EXPECT_TRUE(run({"list"}).second.contains(R"("State":"unused")"));
}

TEST_F(SlotsTest, without_a_list_an_image_is_staged_without_the_drivers_of_absent_cards) {
  put(root_ + "/new", make_image("2.0", signer(), 1, "x86-64", {{.name = "nvidia", .size = 1}}));
  places_.chosen_extensions = [] { return extension::choose(std::nullopt, std::vector<boot::GraphicsCard>{{0x10de, 0x2206}}); };
  EXPECT_TRUE(run({"stage", root_ + "/new"}).second.contains("needs an extension"));

  places_.chosen_extensions = [] { return extension::choose(std::nullopt, {}); };
  EXPECT_EQ(run({"stage", root_ + "/new"}).first, 0);
  EXPECT_TRUE(run({"list"}).second.contains(R"("ChoosesExtensions":false,"ChosenExtensions":["!amdgpu",)"));
}

TEST_F(SlotsTest, a_delta_is_applied_to_a_slot_or_to_an_extension) {
  EXPECT_TRUE(rebuild_from(slot("steppe-1.0.efi")).contains("is rebuilt"));

  put(root_ + "/gpu", make_extension("gpu", signer()));
  EXPECT_TRUE(rebuild_from(root_ + "/gpu").contains("no image or extension"));
  ASSERT_EQ(run({"stage", root_ + "/gpu"}).first, 0);
  EXPECT_TRUE(rebuild_from(root_ + "/gpu").contains("is rebuilt"));
}

TEST_F(CardTest, a_delta_is_applied_to_a_side) { EXPECT_TRUE(rebuild_from(root_ + "/card/2/steppe.efi").contains("is rebuilt")); }

TEST_F(SlotsTest, an_extension_that_was_missing_is_sent_and_kept_while_an_image_needs_it) {
  const std::string bytes = make_extension("nic", signer()), digest = hex(upgrade::sha256(as_bytes(bytes)));
  const upgrade::Extension named{.name = "nic", .digest = upgrade::sha256(as_bytes(bytes)), .size = bytes.size()};
  put(root_ + "/new", make_image("2.0", signer(), 1, "x86-64", {named}));
  auto [code, out] = run({"stage", root_ + "/new"});
  EXPECT_NE(out.find("extension add nic.ext"), std::string::npos) << out;
  EXPECT_NE(out.find(digest), std::string::npos) << out;
  put(root_ + "/nic", bytes);
  const std::string kept = root_ + "/extensions/" + digest + ".ext";
  for (const std::string& before : {std::string(), std::string(bytes.size(), 'x'), bytes}) {
    if (!before.empty()) put(kept, before);  // damaged since, or whole
    EXPECT_EQ(run({"stage", root_ + "/nic"}), std::pair(0, std::string("{\"Summary\":\"extension nic 7 is on this machine\",\"Reboot\":\"\"}\n")));
    EXPECT_EQ(*io::read_path(kept, Bytes::mib(8)), bytes);
  }
  EXPECT_EQ(run({"stage", root_ + "/new"}).first, 0);
  std::tie(code, out) = run({"list"});
  EXPECT_NE(out.find("\"Extensions\":[{\"Name\":\"nic\",\"Version\":\"7\",\"State\":\"here\",\"Digest\":\"" + digest), std::string::npos) << out;
  EXPECT_NE(out.find("\"NeededBy\":[\"steppe-2.0+3.efi\"]"), std::string::npos) << out;
  std::tie(code, out) = run({"remove", "nic"});
  EXPECT_NE(out.find("\"unavailable\",\"Message\":\"extension nic is needed by images on this machine: steppe-2.0+3.efi"), std::string::npos) << out;
  EXPECT_TRUE(std::filesystem::exists(kept));

  // The running image's, on a machine that was started over the network.
  upgrade::Manifest running{.version = "1.0", .arch = "x86-64", .security_version = 1, .kernel = "6.12"};
  running.extensions = {named};
  put(root_ + "/manifest", *upgrade::encode_manifest(running));
  places_.efi = root_ + "/nothing";
  EXPECT_NE(run({"remove", digest.substr(0, 12)}).second.find("needed by images on this machine: running"), std::string::npos);
  EXPECT_NE(run({"stage", root_ + "/nic"}).second.find("the running image needs it\",\"Reboot\":\"firmware\""), std::string::npos);
  runs("1.0");
  EXPECT_EQ(run({"remove", digest.substr(0, 12)}).first, 0);
  EXPECT_TRUE(std::filesystem::is_empty(root_ + "/extensions"));
  EXPECT_NE(run({"remove", "nic"}).second.find("\"not found\""), std::string::npos);
}

TEST_F(SlotsTest, an_extension_that_is_not_good_gets_no_name) {
  const Signer stranger;
  const std::string good = make_extension("nic", signer());
  std::string data = good, tree = good;
  data[extension::kHeaderSize + 5000] ^= 1;
  tree.back() ^= 1;
  const struct {
    const char* what;
    std::string bytes, says;
  } rows[] = {{"a block that was changed", data, "root over its data"},
              {"a tree that was changed", tree, "hash tree"},
              {"cut", good.substr(0, good.size() - 4096), "its header tells of"},
              {"signed by a stranger", make_extension("nic", stranger), "trust"},
              {"for another processor", make_extension("nic", signer(), "arm64"), "it is for arm64"}};
  for (const auto& row : rows) {
    put(root_ + "/nic", row.bytes);
    const auto [code, out] = run({"stage", root_ + "/nic"});
    EXPECT_EQ(code, 1) << row.what;
    EXPECT_NE(out.find(row.says), std::string::npos) << row.what << ": " << out;
    EXPECT_TRUE(std::filesystem::is_empty(root_ + "/extensions")) << row.what;
  }
  put(root_ + "/keys/refused", hex(upgrade::sha256(as_bytes(good))) + "\n");
  put(root_ + "/nic", good);
  EXPECT_NE(run({"stage", root_ + "/nic"}).second.find("keys.refused"), std::string::npos);
  std::filesystem::remove(root_ + "/keys/refused");
  put(root_ + "/extensions/00.ext.part", "what a power cut left");
  EXPECT_EQ(run({"stage", root_ + "/nic"}).first, 0);
  EXPECT_EQ(std::distance(std::filesystem::directory_iterator(root_ + "/extensions"), {}), 1);
}

TEST_F(SlotsTest, what_is_no_image_for_this_machine_is_refused_and_leaves_nothing) {
  const Signer stranger;
  const std::string good = make_image("2.0", signer());
  std::string changed = good, both = make_image("0.9", signer());
  changed[good.find("IMAGE_VERSION=2.0")] ^= 1;
  const struct {
    const char* what;
    std::string bytes, code, says;
  } rows[] = {{"tampered", changed, "corrupt", "not what was signed"},
              {"truncated", good.substr(0, good.size() / 2), "invalid", ""},
              {"empty", "", "invalid", ""},
              {"signed by a stranger", make_image("2.0", stranger), "denied", "trust"},
              {"for another architecture", make_image("2.0", signer(), 1, "arm64"), "invalid", "arm64"},
              {"older", both, "invalid", "older"},
              {"of a version that is here with other bytes", make_image("1.0", signer(), 7), "exists", "version of its own"}};
  for (const auto& row : rows) {
    put(root_ + "/new", row.bytes);
    const auto [code, out] = run({"stage", root_ + "/new"});
    EXPECT_EQ(code, 1) << row.what;
    EXPECT_NE(out.find("{\"Error\":{\"Code\":\"" + row.code + "\""), std::string::npos) << row.what << ": " << out;
    EXPECT_NE(out.find(row.says), std::string::npos) << row.what << ": " << out;
    EXPECT_EQ(names(), (Names{"steppe-1.0.efi"})) << row.what;
  }
  put(root_ + "/new", both);
  EXPECT_EQ(run({"stage", root_ + "/new", "-downgrade"}).first, 0) << "asked for as one";
  std::filesystem::remove(root_ + "/keys/image.crt");
  put(root_ + "/new", good);
  EXPECT_NE(run({"stage", root_ + "/new"}).second.find("no keys"), std::string::npos);
}

// What the machine's configuration says, as steppe-node writes it beside the keys.
TEST_F(SlotsTest, what_the_configuration_refuses_is_not_staged) {
  const std::string bytes = make_image("2.0", signer()), digest = hex(upgrade::sha256(as_bytes(bytes)));
  put(root_ + "/new", bytes);
  const struct {
    const char* what;
    std::string file, text, code, says;
  } rows[] = {{"a digest", "refused", std::string(64, '0') + "\n" + digest + "\n", "denied", "keys.refused"},
              {"a security version", "security_version", "2\n", "denied", "security.version"},
              {"what cannot be read, a digest", "refused", "nothing\n", "corrupt", "is no SHA-256"},
              {"what cannot be read, a number", "security_version", "one\n", "invalid", "security_version"}};
  for (const auto& row : rows) {
    put(root_ + "/keys/" + row.file, row.text);
    const auto [code, out] = run({"stage", root_ + "/new"});
    EXPECT_EQ(code, 1) << row.what;
    EXPECT_NE(out.find("{\"Error\":{\"Code\":\"" + row.code + "\""), std::string::npos) << row.what << ": " << out;
    EXPECT_NE(out.find(row.says), std::string::npos) << row.what << ": " << out;
    EXPECT_EQ(names(), (Names{"steppe-1.0.efi"})) << row.what;
    std::filesystem::remove(root_ + "/keys/" + row.file);
  }
  put(root_ + "/keys/refused", std::string(64, '0') + "\n");
  put(root_ + "/keys/security_version", "1\n");
  EXPECT_EQ(run({"stage", root_ + "/new"}).first, 0) << "another digest, and a version that is high enough";
  put(root_ + "/keys/refused", digest + "\n");
  EXPECT_NE(run({"try", "2.0"}).second.find("keys.refused"), std::string::npos) << "refused since it was staged";
}

// The image's own key and those that the configuration adds: a machine goes over from one to the other.
TEST_F(SlotsTest, an_encrypted_machine_stages_only_what_can_unlock_it) {
  places_.encrypted = root_ + "/encrypted";
  put(places_.encrypted, "");
  put(root_ + "/new", make_image("2.0", signer()));
  EXPECT_NE(run({"stage", root_ + "/new"}).second.find("version 2.0 cannot unlock"), std::string::npos);
  EXPECT_EQ(names(), (Names{"steppe-1.0.efi"}));
  put(root_ + "/new", make_image("2.0", signer(), 1, "x86-64", {}, true));
  EXPECT_EQ(run({"stage", root_ + "/new"}).first, 0);
}

TEST_F(SlotsTest, a_machine_with_xfs_stages_nothing_that_cannot_mount_it) {
  places_.xfs_data = root_ + "/xfs-data";
  put(places_.xfs_data, "");
  put(root_ + "/new", make_image("2.0", signer()));
  EXPECT_NE(run({"stage", root_ + "/new"}).second.find("on XFS, which version 2.0 cannot mount"), std::string::npos);
  EXPECT_EQ(names(), (Names{"steppe-1.0.efi"}));
}

TEST_F(SlotsTest, a_key_of_the_configuration_is_trusted_beside_the_images) {
  const Signer next;
  put(root_ + "/new", make_image("2.0", next));
  EXPECT_NE(run({"stage", root_ + "/new"}).second.find("does not trust"), std::string::npos);
  places_.keys.push_back(root_ + "/told");
  std::filesystem::create_directories(root_ + "/told");
  put(root_ + "/told/00.crt", next.certificate.pem());
  EXPECT_EQ(run({"stage", root_ + "/new"}).first, 0);
  EXPECT_EQ(names(), (Names{"steppe-1.0.efi", "steppe-2.0+3.efi"}));
}

// What a machine was installed with is never on trial, so nothing ever blesses it.
TEST_F(SlotsTest, a_security_version_never_goes_back) {
  std::filesystem::remove(slot("steppe-1.0.efi"));
  put(slot("steppe-5.0.efi"), make_image("5.0", signer(), 1));
  runs("5.0");
  loader("steppe-5.0.efi", "");
  EXPECT_NE(run({"list"}).second.find("\"SecurityFloor\":1"), std::string::npos);
  for (const char* version : {"6.0", "4.0"}) {
    put(root_ + "/new", make_image(version, signer(), 0));
    const auto [code, out] = run({"stage", root_ + "/new", "-downgrade"});
    EXPECT_EQ(code, 1) << version;
    EXPECT_NE(out.find("\"denied\""), std::string::npos) << out;
    EXPECT_NE(out.find("security version"), std::string::npos) << out;
  }
}

TEST_F(SlotsTest, a_step_back_that_loses_its_image_returns_by_an_entry_without_a_counter) {
  std::filesystem::remove(slot("steppe-1.0.efi"));
  for (const std::string version : {"2.0", "10.0"}) put(slot("steppe-" + version + ".efi"), make_image(version, signer()));
  runs("10.0");
  put(root_ + "/new", make_image("1.0", signer()));
  ASSERT_EQ(run({"stage", root_ + "/new", "-downgrade"}).first, 0);
  EXPECT_EQ(names(), (Names{"steppe-1.0+3.efi", "steppe-10.0+0-0.efi", "steppe-2.0+0-0.efi"}));
  const std::string entry = io::read_path(places_.efi + "/loader/entries/set-aside.conf", Bytes::kib(1)).value_or("");
  EXPECT_TRUE(entry.contains("\nefi /EFI/Linux/steppe-10.0+0-0.efi\n")) << entry;

  std::filesystem::remove(slot("steppe-1.0+3.efi"));
  loader("set-aside.conf", "");
  EXPECT_EQ(run({"boot"}).first, 0);
  EXPECT_EQ(names(), (Names{"steppe-10.0.efi", "steppe-2.0+0-0.efi"}));
}

// The new image's keys are not the old one's, and the loader would start that all the same.
TEST_F(SlotsTest, a_trial_with_other_keys_can_be_turned_back) {
  const Signer next;
  const std::string old = make_image("1.0", signer());
  std::string changed = old;
  changed[old.find("IMAGE_VERSION=1.0") - 1] ^= 1;
  put(slot("steppe-2.0+2-1.efi"), make_image("2.0", next));
  put(root_ + "/keys/image.crt", next.certificate.pem());
  runs("2.0");
  loader("steppe-2.0.efi", "\\EFI\\Linux\\steppe-2.0+2-1.efi");
  put(slot("steppe-1.0.efi"), changed);
  EXPECT_NE(run({"revert"}).second.find("no other good image"), std::string::npos) << "it is not what it was";
  put(slot("steppe-1.0.efi"), old);
  auto [code, out] = run({"revert"});
  EXPECT_EQ(code, 0) << out;
  EXPECT_EQ(names(), (Names{"steppe-1.0.efi", "steppe-2.0+0-1.efi"}));
  put(root_ + "/new", make_image("3.0", signer()));
  EXPECT_NE(run({"stage", root_ + "/new"}).second.find("does not trust"), std::string::npos) << "what is new must be trusted";

  std::filesystem::rename(slot("steppe-2.0+0-1.efi"), slot("steppe-2.0.efi"));
  for (const char* copy : {"slots.a", "slots.b"}) std::filesystem::remove(slot(copy));
  EXPECT_EQ(run({"revert"}).first, 0) << "blessed, and thought better of";
  EXPECT_EQ(names(), (Names{"steppe-1.0+3.efi", "steppe-2.0+0-0.efi"}));
  EXPECT_NE(run({"list"}).second.find("\"File\":\"steppe-1.0+3.efi\",\"Version\":\"1.0\",\"State\":\"pending\",\"Running\":false,\"Next\":true"), std::string::npos);
}

// A loader that is refused the image of its choice tries no other: the machine would stand still.
TEST_F(SlotsTest, what_the_firmware_would_refuse_is_not_for_the_next_start) {
  const Signer next;
  put(root_ + "/keys/next.crt", next.certificate.pem());
  put(root_ + "/new", make_image("2.0", next));
  firmware("db", kX509, signer().certificate.der());
  EXPECT_EQ(run({"stage", root_ + "/new"}).first, 0) << "Secure Boot is off";
  std::filesystem::remove(slot("steppe-2.0+3.efi"));
  put(root_ + "/vars/SecureBoot-" + std::string(kGlobalGuid), std::string("\x06\0\0\0\x01", 5));
  auto [code, out] = run({"stage", root_ + "/new"});
  EXPECT_EQ(code, 1);
  EXPECT_NE(out.find("\"denied\""), std::string::npos) << out;
  EXPECT_NE(out.find("steppe-image rotate"), std::string::npos) << out;
  EXPECT_EQ(names(), (Names{"steppe-1.0.efi"}));

  firmware("db", kX509, next.certificate.der());
  EXPECT_EQ(run({"stage", root_ + "/new"}).first, 0);
  runs("2.0");
  std::filesystem::rename(slot("steppe-2.0+3.efi"), slot("steppe-2.0.efi"));
  std::tie(code, out) = run({"revert"});
  EXPECT_EQ(code, 1) << "the old certificate is out of db";
  EXPECT_NE(out.find("\"not found\""), std::string::npos) << out;
  std::tie(code, out) = run({"try", "1.0", "-downgrade"});
  EXPECT_EQ(code, 1);
  EXPECT_NE(out.find("\"denied\""), std::string::npos) << out;

  const std::string newer = make_image("3.0", next);
  firmware("dbx", kSha256, sign::authenticode_digest(as_bytes(newer), *uki::read_pe(as_bytes(newer))));
  put(root_ + "/new", newer);
  EXPECT_NE(run({"stage", root_ + "/new"}).second.find("dbx names it"), std::string::npos);
  firmware("db", kX509, signer().certificate.der());
  std::filesystem::remove(root_ + "/vars/dbx-" + std::string(kImageSecurityGuid));
  EXPECT_EQ(run({"stage", root_ + "/new"}).first, 0) << "what runs is none of db's either: something else lets it start";
  std::filesystem::remove(root_ + "/vars/db-" + std::string(kImageSecurityGuid));
  EXPECT_NE(run({"stage", root_ + "/new"}).second.find("db-"), std::string::npos) << "it cannot be read";
}

TEST_F(SlotsTest, a_change_of_keys_goes_to_the_firmware_once_the_image_is_good) {
  const Signer next;
  const std::string update = sign::rotation_variables(signer().key, signer().certificate, next.certificate, 0)->at("db.add.auth");
  places_.firmware = root_ + "/firmware";
  std::filesystem::create_directories(places_.firmware);
  put(places_.firmware + "/db.add.auth", update);
  put(places_.firmware + "/loader.efi", make_image("0", next));
  const std::string db = root_ + "/vars/db-" + std::string(kImageSecurityGuid);
  const auto written = [&] { return *io::read_path(db, Bytes::mib(1)); };
  firmware("db", kX509, signer().certificate.der());
  const std::string before = written();
  EXPECT_EQ(run({"boot"}).first, 0);
  EXPECT_EQ(written(), before) << "Secure Boot is off";
  put(root_ + "/vars/SecureBoot-" + std::string(kGlobalGuid), std::string("\x06\0\0\0\x01", 5));
  std::filesystem::rename(slot("steppe-1.0.efi"), slot("steppe-1.0+2-1.efi"));
  EXPECT_EQ(run({"boot"}).first, 0);
  EXPECT_EQ(written(), before) << "a trial";
  EXPECT_EQ(run({"bless"}).first, 0);
  EXPECT_TRUE(written().starts_with(std::string("\x67\0\0\0", 4) + update)) << log_;
  std::filesystem::create_directories(root_ + "/efi/EFI/BOOT");
  put(root_ + "/efi/EFI/BOOT/BOOTX64.EFI", "the old one");
  put(db, before);
  EXPECT_EQ(run({"boot"}).first, 0);
  EXPECT_TRUE(written().starts_with(std::string("\x67\0\0\0", 4) + update)) << log_;
  EXPECT_NE(log_.find("keys waits: loader.efi: the firmware would not start"), std::string::npos) << "this one did not take the update: " << log_;
  EXPECT_EQ(*io::read_path(root_ + "/efi/EFI/BOOT/BOOTX64.EFI", Bytes::mib(1)), "the old one");
  // Had it done so, nothing would be left but the loader, for which this ESP, a directory, cannot be taken away.
  firmware("db", kX509, next.certificate.der());
  EXPECT_EQ(run({"boot"}).first, 0);
  EXPECT_EQ(log_.find("db is updated"), std::string::npos) << log_;
  EXPECT_NE(log_.find("is not mounted"), std::string::npos) << log_;
}

TEST(FirmwareUpdate, is_told_from_what_is_none) {
  for (const std::string& bytes : {std::string(), std::string(40, 'x'), std::string(200, '\0'), std::string(200, '\xff')}) EXPECT_FALSE(has_update("", bytes, Change::kAdd).ok());
}

TEST_F(SlotsTest, a_start_repairs_what_was_left_and_says_that_it_is_a_trial) {
  put(slot("steppe-3.0.efi.part"), "half");
  put(slot("steppe-2.0+2-1.efi"), make_image("2.0", signer()));
  runs("2.0");
  EXPECT_EQ(run({"boot"}).first, 0);
  EXPECT_EQ(names(), (Names{"steppe-1.0.efi", "steppe-2.0+2-1.efi"})) << log_;
  EXPECT_NE(log_.find("this is a trial: steppe-2.0+2-1.efi"), std::string::npos) << log_;
}

TEST_F(SlotsTest, a_start_that_the_loader_did_not_count_is_the_only_try) {
  Parent parent(root_ + "/notify");
  put(slot("steppe-2.0+3.efi"), make_image("2.0", signer()));
  EXPECT_EQ(run({"boot"}).first, 0);
  EXPECT_EQ(parent.heard(), "STATUS=version 1.0 runs from steppe-1.0.efi");
  EXPECT_EQ(names(), (Names{"steppe-1.0.efi", "steppe-2.0+3.efi"})) << "it waits for its first start";
  runs("2.0");
  EXPECT_EQ(run({"boot"}).first, 0);
  EXPECT_EQ(names(), (Names{"steppe-1.0.efi", "steppe-2.0+0-1.efi"})) << log_;
  EXPECT_EQ(parent.heard(), "STATUS=version 2.0 runs from steppe-2.0.efi, on trial");
  EXPECT_NE(log_.find("this is a trial"), std::string::npos) << log_;
  EXPECT_EQ(run({"bless"}).first, 0);
  EXPECT_EQ(names(), (Names{"steppe-1.0.efi", "steppe-2.0.efi"}));
  // The same version from a stick, with other bytes.
  put(slot("steppe-3.0+3.efi"), make_image("3.0", signer(), 7));
  runs("3.0");
  EXPECT_EQ(run({"boot"}).first, 0);
  EXPECT_TRUE(names().contains("steppe-3.0+3.efi")) << log_;
  EXPECT_EQ(parent.heard(), "STATUS=version 3.0 runs from no slot");
  EXPECT_EQ(log_.find("this is a trial"), std::string::npos) << log_;
}

TEST_F(SlotsTest, a_failed_trial_is_remembered_at_the_next_start) {
  Parent parent(root_ + "/notify");
  put(slot("steppe-2.0+0-3.efi"), make_image("2.0", signer()));
  EXPECT_EQ(run({"boot"}).first, 0) << log_;
  EXPECT_EQ(parent.heard(), "STATUS=version 1.0 runs from steppe-1.0.efi; version 2.0 failed its trial (steppe machine slots)");
  put(root_ + "/new", make_image("2.0", signer()));
  const auto [code, out] = run({"stage", root_ + "/new"});
  EXPECT_EQ(code, 1);
  EXPECT_NE(out.find("was tried here and failed"), std::string::npos) << out;
  const size_t what_to_do = out.find("steppe machine forgive ");
  ASSERT_NE(what_to_do, std::string::npos) << out;
  EXPECT_EQ(run({"forgive", out.substr(what_to_do + 23, 16)}).first, 0) << "as the refusal says";
  EXPECT_EQ(run({"stage", root_ + "/new"}).first, 0);
}

// Nothing could bless it while the servers are not reached, and a restart would lead to it again.
TEST_F(SlotsTest, what_the_loader_fell_back_to_after_a_step_back_is_no_trial) {
  put(slot("steppe-2.0+0-1.efi"), make_image("2.0", signer()));
  std::filesystem::rename(slot("steppe-1.0.efi"), slot("steppe-1.0+0-3.efi"));
  runs("2.0");
  loader("steppe-2.0.efi", "\\EFI\\Linux\\steppe-2.0+0-1.efi");
  EXPECT_EQ(run({"boot"}).first, 0);
  EXPECT_EQ(names(), (Names{"steppe-1.0+0-3.efi", "steppe-2.0.efi"}));
  EXPECT_FALSE(log_.contains("this is a trial")) << log_;
}

TEST_F(SlotsTest, two_names_that_may_share_their_clusters_are_not_simply_removed) {
  put(slot("steppe-1.0+1-2.efi"), make_image("1.0", signer()));
  EXPECT_EQ(run({"boot"}).first, 0);
  EXPECT_EQ(names(), (Names{"steppe-1.0.efi", "steppe-1.0+1-2.efi"}));
  EXPECT_NE(log_.find("is not mounted"), std::string::npos) << "that needs the ESP taken away, and this one is a directory: " << log_;
}

TEST_F(SlotsTest, a_machine_without_slots_says_so) {
  places_.efi = root_ + "/nothing";
  const auto [code, out] = run({"list"});
  EXPECT_EQ(code, 1);
  EXPECT_NE(out.find("\"not found\""), std::string::npos) << out;
  EXPECT_NE(out.find("has no slots"), std::string::npos) << out;
  Parent parent(root_ + "/notify");
  EXPECT_EQ(run({"boot"}).first, 0);
  EXPECT_NE(log_.find("[INFO] slots: this machine has no slots"), std::string::npos) << log_;
  EXPECT_EQ(parent.heard(), "STATUS=version 1.0 runs from no slot");
}

// A broken disk driver may be what is wrong with the image.
TEST_F(SlotsTest, a_trial_that_cannot_see_its_slots_is_one_all_the_same) {
  Parent parent(root_ + "/notify");
  runs("2.0");
  const struct {
    const char *what, *counted;
    bool trial;
  } rows[] = {{"the first try", "\\EFI\\Linux\\steppe-2.0+2-1.efi", true},
              {"the last one", "\\EFI\\Linux\\steppe-2.0+0-3.efi", true},
              {"a good image that the loader fell back to", "\\EFI\\Linux\\steppe-2.0+0-1.efi", false},
              {"another was counted, and did not start", "\\EFI\\Linux\\steppe-3.0+2-1.efi", false}};
  const std::string efi = places_.efi;
  for (const auto& row : rows) {
    loader("steppe-2.0.efi", row.counted);
    places_.efi = root_ + "/nothing";
    EXPECT_EQ(run({"boot"}).first, 0);
    EXPECT_EQ(log_.contains("this is a trial: steppe-2.0+"), row.trial) << row.what << ": " << log_;
    EXPECT_EQ(parent.heard(), std::string("STATUS=version 2.0 runs from ") + (row.trial ? "a slot that it does not see, on trial" : "no slot")) << row.what;
    // Mounted, but not to be read.
    places_.efi = efi, places_.lock = root_ + "/keys";
    EXPECT_EQ(run({"boot"}).first, 0);
    EXPECT_EQ(log_.contains("this is a trial: steppe-2.0+"), row.trial) << row.what << ": " << log_;
    (void)parent.heard();
    places_.lock = root_ + "/lock";
  }
}

TEST_F(SlotsTest, words_that_it_does_not_know) {
  for (const std::vector<std::string>& words : std::vector<std::vector<std::string>>{{}, {"stage"}, {"bless", "2.0"}, {"format"}, {"-efi"}, {"-what", "x", "list"}, {"list", "-downgrade"}, {"try", ""}, {"remove"}})
    EXPECT_EQ(run(words).first, 2);
}

TEST(LoaderText, is_what_efivarfs_shows) {
  EXPECT_EQ(loader_text(as_bytes(variable("steppe-2.efi"))), "steppe-2.efi");
  std::string wide = variable("ab");
  wide[7] = 1;
  EXPECT_EQ(loader_text(as_bytes(wide)), "a?");
  for (const std::string& bytes : {std::string(), std::string(3, 'x'), std::string(4, '\0'), std::string(7, 'x'), variable(std::string(513, 'x'))})
    EXPECT_FALSE(loader_text(as_bytes(bytes)));
  EXPECT_TRUE(loader_text(as_bytes(variable(std::string(512, 'x')))));
}

TEST(Names, say_whether_there_is_something_to_repair) {
  const struct {
    std::vector<upgrade::DirectoryEntry> entries;
    bool wanted;
  } rows[] = {{{}, false},
              {{{"steppe-1.efi", 5, 0}, {"steppe-2+3.efi", 5, 0}, {"other.efi", 0, 0}, {"slots.a", 2048, 0}}, false},
              {{{"steppe-1.efi", 5, 0}, {"steppe-1+2-1.efi", 5, 0}}, true},
              {{{"steppe-1.efi", 5, 0}, {"STEPPE-1+2-1.EFI", 5, 0}}, true},
              {{{"steppe-1.efi", 0, 0}}, true},
              {{{"steppe-2.efi.part", 5, 0}}, true},
              {{{"steppe-1.efi", 5, 0}, {"STEPPE~2.EFI", 5, 0}}, true},
              {{{"steppe-1.efi", 5, 0}, {"steppe-2+0-3.efi", 5, 0}}, true},
              {{{"steppe-2+0-0.efi", 5, 0}}, true},
              {{{"steppe-1+3.efi", 5, 0}, {"steppe-2+0-0.efi", 5, 0}}, false},
              {{{"steppe-1.efi", 5, 0}, {"steppe-2+0-0.efi", 5, 0}}, false}};
  for (const auto& row : rows) EXPECT_EQ(needs_recovery(row.entries), row.wanted) << (row.entries.empty() ? "" : row.entries.back().name);
}

TEST(Names, say_whether_this_is_a_trial) {
  const std::vector<upgrade::DirectoryEntry> entries{{"steppe-1.efi", 5, 0}, {"steppe-2+2-1.efi", 5, 0}, {"steppe-3+3.efi", 5, 0}, {"steppe-4+0-0.efi", 5, 0}};
  EXPECT_EQ(running_trial(entries, "2"), "steppe-2+2-1.efi");
  EXPECT_EQ(running_trial(entries, "3"), "steppe-3+3.efi") << "a loader that cannot rename started it";
  for (const char* version : {"1", "4", "5"}) EXPECT_FALSE(running_trial(entries, version)) << version;
}

}  // namespace
}  // namespace steppe::esp
