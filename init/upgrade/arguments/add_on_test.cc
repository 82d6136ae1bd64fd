#include "init/upgrade/arguments/add_on.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "image/sign/authenticode.h"
#include "init/base/rng.h"
#include "init/io/path_file.h"
#include "init/upgrade/arguments/loader_files.h"

namespace steppe::arguments {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

struct Owner {
  sign::PrivateKey key = sign::PrivateKey::generate(2048).value();
  sign::Certificate certificate = sign::Certificate::self_signed(key, "owner").value();

  std::string sign(const Words& words, std::string_view arch = "x86-64") const {
    return sign::sign_program(as_bytes(make_add_on(words, arch)), key, certificate).value();
  }

  // One EFI_SIGNATURE_LIST of the type EFI_CERT_X509_GUID.
  verify::FirmwareLists firmware() const {
    std::string list = unhex("a159c0a5e494a74a87b5ab155c2bf072").value() + std::string(28, '\0') + certificate.der();
    store_le(list.data() + 16, static_cast<uint32_t>(list.size()));
    store_le(list.data() + 24, static_cast<uint32_t>(16 + certificate.der().size()));
    return {.db = list};
  }
};

TEST(AddOn, SecureBootTakesOnlySignaturesThatCoverExactlyTheWords) {
  const Owner owner, stranger;
  const Words both{"nosmt", "pci=noaer"};
  const std::string first = owner.sign({"nosmt"}), second = owner.sign({"pci=noaer"});
  const auto choose = [&](const std::vector<std::string>& given) {
    return choose_add_ons(both, "x86-64", given, owner.firmware());
  };

  EXPECT_THAT(choose({first, owner.sign(both, "arm64"), second, first}).value(), ElementsAre(first, second));
  EXPECT_THAT(choose({first}).error().message(), HasSubstr("no signature covers the kernel arguments \"pci=noaer\""));
  EXPECT_FALSE(choose({owner.sign({"init=/x", "nosmt", "pci=noaer"})}).ok());
  EXPECT_THAT(choose({stranger.sign(both)}).error().message(), HasSubstr("its firmware refuses one"));
  EXPECT_FALSE(choose({make_add_on(both, "x86-64")}).ok());

  EXPECT_THAT(choose_add_ons(both, "x86-64", {first}, std::nullopt).value(), ElementsAre(make_add_on(both, "x86-64")));
  EXPECT_THAT(choose_add_ons({}, "x86-64", {first}, owner.firmware()).value(), ElementsAre());
}

TEST(AddOn, AChangedByteIsNeverReadAsTheSameWords) {
  const Words words{"modprobe.blacklist=uas", "pcie_aspm=off"};
  const std::string file = make_add_on(words, "x86-64");
  EXPECT_EQ(read_add_on(file, "x86-64").value(), words);
  EXPECT_FALSE(read_add_on(file.substr(0, file.size() - 1), "x86-64").ok());

  SeededRng rng(1);
  for (int round = 0; round < 3000; ++round) {
    const size_t at = rng.below(file.size());
    std::string changed = file;
    changed[at] = static_cast<char>(changed[at] ^ static_cast<char>(1 + rng.below(255)));

    const bool is_set_by_signing = (at >= 152 && at < 156) || (at >= 232 && at < 240);
    EXPECT_EQ(read_add_on(changed, "x86-64").value_or(Words()) == words, is_set_by_signing) << at;
  }
}

// Owners keep signatures in their profiles, and machines these files on their disks.
TEST(LoaderFiles, ThoseOfTheFirstFormatAreRead) {
  const auto fixture = [](const char* name) {
    return io::read_path(std::string("tests/data/boot-arguments-1/") + name, Bytes::kib(16)).value();
  };
  const Words words{"modprobe.blacklist=uas", "pcie_aspm=off"};
  EXPECT_EQ(read_add_on(fixture("arguments.addon.efi"), "x86-64").value(), words);
  EXPECT_EQ(EnvFile::decode(fixture("TRIED.ENV")), (EnvFile{words, "0e6b1c1e-58b1-4f0c-9f3a-7d1f6f1b2a90"}));
}

TEST(LoaderFiles, TheLongestWordsFitIntoOneSector) {
  const EnvFile longest{{std::string(400, 'x')}, std::string(36, 'b')};
  EXPECT_EQ(longest.encode().size(), 512U);
  EXPECT_EQ(EnvFile::decode(longest.encode()), longest);
}

}  // namespace
}  // namespace steppe::arguments
