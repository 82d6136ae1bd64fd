#include "init/machine/desktop_text.h"

#include <gtest/gtest.h>

#include "init/base/rng.h"
#include "init/base/text.h"
#include "init/machine/machine_config.h"

namespace steppe::machine {
namespace {

std::string as_utf16(std::u16string_view text, std::endian order) {
  std::string out;
  for (const char16_t unit : u"\ufeff" + std::u16string(text)) {
    out += static_cast<char>(order == std::endian::big ? unit >> 8 : unit);
    out += static_cast<char>(order == std::endian::big ? unit : unit >> 8);
  }
  return out;
}

TEST(DesktopText, ReadsWhatEditorsSave) {
  constexpr std::u16string_view kWide = u"version = 1\r\nidentity { node_class = \"ä€😀\" }\r\n";
  for (const std::string& saved : {as_utf16(kWide, std::endian::little), as_utf16(kWide, std::endian::big),
                                   std::string("\ufeffversion = 1\r\nidentity {\r\n node_class = \"ä€😀\"\r\n}"),
                                   std::string("version = 1\nidentity { node_class = “ä€😀\" }\n")}) {
    const auto config = validate_machine_config("steppe.hcl", from_desktop_editor(saved), nullptr);
    ASSERT_TRUE(config.ok()) << config.error().message();
    EXPECT_EQ(config->identity.node_class, "ä€😀");
  }
}

TEST(DesktopText, KeepsCurlyQuotesInAPassphrase) {
  EXPECT_EQ(from_desktop_editor("passphrase = \"a “b”\"\n"), "passphrase = \"a “b”\"\n");
}

TEST(DesktopText, ASignedDocumentKeepsItsMark) {
  EXPECT_EQ(from_desktop_editor("\ufeff# “a”\r\nversion = 1\r\n"), "\ufeff# “a”\r\nversion = 1\r\n");
}

TEST(DesktopText, StraightensQuotesBesideStraightOnes) {
  EXPECT_EQ(from_desktop_editor("a = \"b\"\nc = „d“\n"), "a = \"b\"\nc = \"d\"\n");
  EXPECT_EQ(from_desktop_editor("a = \"b”\n"), "a = \"b\"\n");
}

TEST(DesktopText, AnotherEncodingIsRefusedWithItsLine) {
  const auto config = validate_machine_config("steppe.hcl", from_desktop_editor("version = 1\n# gr\xfcn\n"), nullptr);
  EXPECT_TRUE(config.error().message().contains("Line 2 is not UTF-8. Save the file as UTF-8."));
}

TEST(DesktopText, AnyValidUtf16GivesUtf8) {
  SeededRng rng(3);
  for (int round = 0; round < 500; ++round) {
    std::u16string text;
    for (uint64_t i = rng.below(20); i > 0; --i) text += static_cast<char16_t>(rng.below(0xd800));

    const std::string little = from_desktop_editor(as_utf16(text, std::endian::little));
    EXPECT_TRUE(is_utf8(little));
    EXPECT_EQ(little, from_desktop_editor(as_utf16(text, std::endian::big)));
  }
}

}  // namespace
}  // namespace steppe::machine
