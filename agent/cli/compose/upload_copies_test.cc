#include "agent/cli/compose/upload_copies.h"

#include <gmock/gmock.h>

#include "agent/cli/content/upload.h"
#include "agent/volumes/seeds/delivery.h"

namespace steppe::cli {
namespace {

using FileTexts = std::map<std::string, std::string>;

class UploadCopies : public testing::Test {
 protected:
  seeds::Entries folder_with(const FileTexts& texts) {
    seeds::Entries entries{{"", {.type = seeds::Entry::Type::kDirectory}}};
    for (const auto& [path, text] : texts) {
      seeds::Entry& entry = entries[path];
      entry.access = {0600, 7, 8};
      spool_.begin(entry);
      EXPECT_TRUE(spool_.add(entry, as_bytes(text)).ok());
      EXPECT_TRUE(spool_.end(entry).ok());
    }
    return entries;
  }

  // The local folder has README.md, and lacks the other names of these tests.
  UploadCopy copy_of(const FileTexts& sent, const FileTexts& found) {
    return {{.name = "./conf", .local_path = "tests/data", .place = {"shop.files", "files/conf"}},
            folder_with(sent),
            folder_with(found)};
  }

  std::string text_of(const seeds::Entry& entry) const {
    std::string text;
    const auto take = [&](std::string_view piece) {
      text += piece;
      return Result<>();
    };
    EXPECT_TRUE(spool_.read(entry, take).ok());
    return text;
  }

  Result<seeds::Entries> volume_of(const std::vector<UploadCopy>& copies) {
    const kernel::Fd archive = temporary_file({}).value();
    STEPPE_TRY_VOID(write_volume_archive(copies, spool_, archive));
    return spool_.add_archive(archive, "");
  }

  FileSpool spool_{temporary_file({}).value()};
};

TEST_F(UploadCopies, AnyChangeOfAFileIsAWrite) {
  EXPECT_TRUE(copy_of({{"a", "1"}}, {{"a", "2"}}).is_written());
  EXPECT_TRUE(copy_of({{"a", "1"}}, {}).is_written());
  EXPECT_TRUE(copy_of({}, {{"a", ""}}).is_written());

  UploadCopy untouched = copy_of({{"a", "1"}}, {{"a", "1"}});
  untouched.found["mount-point"] = {.type = seeds::Entry::Type::kDirectory};
  EXPECT_FALSE(untouched.is_written());
}

TEST_F(UploadCopies, TheVolumeHasWhatWasWrittenAndTheBaselineWhatWasSent) {
  const FileTexts sent{{"README.md", "same"}, {"changed", "old"}, {"deleted", "x"}, {"dropped-by-owner", "x"}};
  FileTexts first = sent, second = sent;
  first["changed"] = "new";
  first.erase("deleted");
  second["key"] = "secret";

  const seeds::Entries volume = volume_of({copy_of(sent, second), copy_of(sent, first)}).value();
  EXPECT_EQ(text_of(volume.at("files/conf/README.md")), "same");
  EXPECT_EQ(text_of(volume.at("files/conf/changed")), "new");
  EXPECT_EQ(text_of(volume.at("files/conf/key")), "secret");
  EXPECT_EQ(volume.at("files/conf/key").access, (seeds::Access{0600, 7, 8}));
  EXPECT_FALSE(volume.contains("files/conf/deleted"));
  EXPECT_FALSE(volume.contains("files/conf/dropped-by-owner"));

  const seeds::Entries baseline = seeds::Seed::parse(text_of(volume.at(seeds::kBaseline))).value().entries;
  EXPECT_TRUE(baseline.at("files/conf/changed").has_content_of(folder_with(sent).at("changed")));
  EXPECT_TRUE(baseline.contains("files/conf/deleted"));
  EXPECT_FALSE(baseline.contains("files/conf/key"));
  EXPECT_FALSE(baseline.contains("files/conf/dropped-by-owner"));
}

TEST_F(UploadCopies, TwoDifferentWritesAreRefused) {
  EXPECT_TRUE(volume_of({copy_of({}, {{"key", "1"}}), copy_of({}, {{"key", "1"}})}).ok());
  EXPECT_EQ(volume_of({copy_of({}, {{"key", "1"}}), copy_of({}, {{"key", "2"}})}).error().message(),
            "two containers have changed ./conf/key differently");
}

}  // namespace
}  // namespace steppe::cli
