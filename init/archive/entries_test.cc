#include "init/archive/entries.h"

#include <gtest/gtest.h>

#include <format>

namespace steppe::archive {
namespace {

std::string member(const std::string& name, char type, const std::string& content) {
  std::string block(512, '\0');
  block.replace(0, name.size(), name).replace(100, 7, "0000650");
  block.replace(124, 11, std::format("{:011o}", content.size())).replace(148, 9, std::string(8, ' ') + type);
  block.replace(257, 5, "ustar").replace(263, 2, "00");

  unsigned sum = 0;
  for (const unsigned char byte : block) sum += byte;
  block.replace(148, 6, std::format("{:06o}", sum));
  return block + content + std::string((512 - content.size() % 512) % 512, '\0');
}

std::string pax(const std::vector<std::string>& records) {
  std::string text;
  for (const std::string& record : records) text += std::format("{:04} {}\n", record.size() + 6, record);
  return member("pax", 'x', text);
}

std::string end_marker() { return std::string(1024, '\0'); }

struct Collected final : TarSink {
  Result<> begin(const TarEntry& entry) override {
    entries.push_back(entry);
    return {};
  }
  Result<> data(ByteView bytes) override {
    content += as_text(bytes);
    return {};
  }
  Result<> end(const TarEntry& /*entry*/) override { return {}; }

  std::vector<TarEntry> entries;
  std::string content;
};

Result<Collected> collect(const std::string& tar, Dialect dialect = Dialect::kDocker) {
  MemorySource source(tar);
  Collected out;
  STEPPE_TRY_VOID(read_tar(source, out, {Bytes::mib(1), 10}, dialect));
  return out;
}

TEST(Entries, NamesComeOutByteForByte) {
  // Composed, decomposed as macOS writes it, Latin-1, and with a tag character, which iconv would drop.
  for (const std::string name : {"gr\u00fcn", "gru\u0308n", "gr\xfcn", "a\U000e0041"}) {
    const std::string tar = member(name, '0', "") + pax({"path=" + name, "linkpath=" + name}) + member("x", '2', "") +
                            member("././@LongLink", 'L', name + '\0') + member("x", '0', "");
    const Collected read = collect(tar).value();
    ASSERT_EQ(read.entries.size(), 3U);
    for (const TarEntry& entry : read.entries) EXPECT_EQ(entry.name, name);
    EXPECT_EQ(read.entries[1].type, '2');
    EXPECT_EQ(read.entries[1].link, name);
  }
}

TEST(Entries, AHardLinkMayHaveItsTargetOnlyInAPaxRecord) {
  const TarEntry entry = collect(pax({"linkpath=日本"}) + member("x", '1', "")).value().entries.at(0);
  EXPECT_EQ(entry.type, '1');
  EXPECT_EQ(entry.link, "日本");
}

TEST(Entries, AFileHasThePlaceOfItsContent) {
  const std::string tar = member("a", '0', "first") + pax({"mtime=7.25"}) + member("b", '0', "second");
  const TarEntry entry = collect(tar).value().entries.at(1);
  EXPECT_EQ(tar.substr(entry.offset, entry.size), "second");
  EXPECT_EQ(entry.modified_fraction_ns, 250'000'000U);
}

TEST(Entries, OnlyALayerMayBeEmptyOrLackItsLastPadding) {
  const std::string unpadded = member("a", '0', "text").substr(0, 516);
  EXPECT_EQ(collect(unpadded).value().content, "text");
  EXPECT_TRUE(collect("").value().entries.empty());
  EXPECT_EQ(collect(unpadded.substr(0, 515)).error().code(), Code::kCorrupt);

  for (const Dialect dialect : {Dialect::kStrict, Dialect::kWhole}) {
    EXPECT_EQ(collect(unpadded, dialect).error().code(), Code::kCorrupt);
    EXPECT_EQ(collect("", dialect).error().code(), Code::kCorrupt);
  }
}

TEST(Entries, AWholeArchiveIsRefusedWhereverItIsCut) {
  const std::string files = member("a", '0', "text") + pax({"path=b"}) + member("x", '0', std::string(700, '\0'));
  const std::string tar = files + end_marker();
  EXPECT_TRUE(collect(tar, Dialect::kWhole).ok());
  for (size_t size = 0; size < files.size() + 512; size += 64)
    EXPECT_EQ(collect(tar.substr(0, size), Dialect::kWhole).error().code(), Code::kCorrupt) << size;

  EXPECT_TRUE(collect(tar + std::string(100'000, '\0') + "x", Dialect::kWhole).error().message().contains("behind"));
}

TEST(Entries, ADamagedPaxRecordIsAnError) {
  EXPECT_EQ(collect(member("pax", 'x', "99 path=b\n") + member("a", '0', "")).error().code(), Code::kCorrupt);
}

std::string sparse_file(const std::string& map, const std::string& stored, const std::string& size = "10") {
  const std::string padded = map + std::string((512 - map.size() % 512) % 512, '\0');
  return pax({"GNU.sparse.major=1", "GNU.sparse.minor=0", "GNU.sparse.name=s", "GNU.sparse.realsize=" + size}) +
         member("x", '0', padded + stored) + end_marker();
}

TEST(Entries, ASparseFileHasZerosInItsHoles) {
  EXPECT_EQ(collect(sparse_file("2\n1\n2\n6\n1\n", "abc")).value().content, std::string("\0ab\0\0\0c\0\0\0", 10));
}

TEST(Entries, ASparseMapMustFitItsFile) {
  // Overlapping, past the end, more than is stored, less than is stored, and no number.
  for (const char* map : {"2\n1\n2\n2\n1\n", "1\n8\n3\n", "1\n0\n4\n", "1\n0\n2\n", "1\nx\n3\n"})
    EXPECT_EQ(collect(sparse_file(map, "abc")).error().code(), Code::kCorrupt) << map;

  EXPECT_TRUE(collect(sparse_file("1\n0\n3\n", "abc", "2000000")).error().message().contains("unpacks to more"));
}

TEST(Entries, TheTextsOfGnuTarAndBsdtarGiveTheKernelsAcl) {
  const std::string wanted =
      unhex("0200000001000600ffffffff02000400e803000004000400ffffffff10000500ffffffff20000000ffffffff").value();
  const auto entry_with = [](const std::string& acl) {
    return collect(pax({"SCHILY.acl.access=" + acl}) + member("a", '0', "")).value().entries.at(0);
  };

  for (const char* text : {"user::rw-\nuser:1000:r--\ngroup::r--\nmask::r-x\nother::---\n",
                           "user::rw-,group::r--,other::---,user:ann:r--:1000,mask::r-x"}) {
    EXPECT_EQ(entry_with(text).attributes.at("system.posix_acl_access"), wanted);
    EXPECT_EQ(entry_with(text).mode, 0650U);
  }

  const TarEntry by_name = entry_with("user:ann:r--");
  EXPECT_TRUE(by_name.attributes.empty());
  EXPECT_TRUE(by_name.acl_fault.value_or(Error(Code::kIo, "")).message().contains("user ann by name"));
}

}  // namespace
}  // namespace steppe::archive
