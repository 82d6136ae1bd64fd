#include "agent/volumes/access.h"

#include <gtest/gtest.h>

#include <fstream>
#include <iterator>

#include "agent/schema/backups.pb.h"
#include "agent/volumes/csi_messages.h"

namespace steppe::volumes {
namespace {

TEST(VolumeAccess, TheStricterModeDecides) {
  struct Case {
    Type type;
    Use a, b;
    bool clashes;
  };
  const auto writer = [](const char* mode, const char* node = "1") { return Use{mode, "file-system", true, node}; };
  const auto reader = [](const char* mode, const char* node = "1") { return Use{mode, "file-system", false, node}; };
  const Case cases[] = {
      {Type::kHost, writer("single-node-writer"), writer("single-node-multi-writer"), false},
      {Type::kHost, writer("single-node-single-writer"), writer("single-node-writer"), true},
      {Type::kHost, writer("single-node-single-writer"), reader("single-node-reader-only"), false},
      {Type::kCsi, writer("single-node-writer"), writer("single-node-writer"), true},
      {Type::kCsi, writer("single-node-writer"), reader("single-node-writer"), false},
      {Type::kCsi, writer("single-node-writer"), reader("multi-node-reader-only", "2"), true},
      {Type::kCsi, reader("single-node-reader-only"), reader("single-node-reader-only", "2"), true},
      {Type::kCsi, writer("multi-node-single-writer"), reader("multi-node-reader-only", "2"), false},
      {Type::kCsi, writer("multi-node-single-writer"), writer("multi-node-multi-writer", "2"), true},
      {Type::kCsi, writer("multi-node-multi-writer"), writer("multi-node-multi-writer", "2"), false},
  };
  for (const Case& one : cases) {
    EXPECT_EQ(clash(one.type, one.a, one.b), one.clashes) << one.a.access_mode << " " << one.b.access_mode;
    EXPECT_EQ(clash(one.type, one.b, one.a), one.clashes) << one.b.access_mode << " " << one.a.access_mode;
  }
}

TEST(VolumeAccess, ABlockWithoutModesTakesTheFirstCapabilityThatFits) {
  Capabilities offered;
  offered.Add()->set_access_mode("single-node-reader-only");
  schema::VolumeRequest block;
  EXPECT_FALSE(use_of(block, offered));
  offered.Add()->set_access_mode("single-node-single-writer");
  EXPECT_EQ(use_of(block, offered).value_or(Use()).access_mode, "single-node-single-writer");
  block.set_access_mode("single-node-reader-only");
  EXPECT_FALSE(use_of(block, offered).value_or(Use{.writes = true}).writes);
}

TEST(VolumeAccess, NoNameLeavesItsDirectory) {
  for (const char* name : {"", ".", "..", "../x", "a/b", "/", "a\nb"})
    EXPECT_FALSE(check_name("name", name).ok()) << name;
  EXPECT_FALSE(check_name("name", std::string("a\0b", 3)).ok());
  EXPECT_FALSE(check_name("name", std::string(129, 'a')).ok());
  for (const char* name : {"data[0]", "..a", "a b"}) EXPECT_TRUE(check_name("name", name).ok()) << name;
}

TEST(VolumeAccess, ANodeReachesAVolumeByAllSegmentsOfOneTopology) {
  schema::CSITopology node;
  (*node.mutable_segments())["zone"] = "a";
  (*node.mutable_segments())["rack"] = "1";
  schema::CSIVolume volume;
  EXPECT_TRUE(reaches(node, volume));
  (*volume.add_topologies()->mutable_segments())["zone"] = "b";
  EXPECT_FALSE(reaches(node, volume));
  (*volume.add_topologies()->mutable_segments())["zone"] = "a";
  EXPECT_TRUE(reaches(node, volume));
}

TEST(VolumeRecords, ThoseOfTheFirstReleaseStillRead) {
  const auto bytes = [](const std::string& name) {
    std::ifstream file("tests/data/volumes-1/" + name);
    return std::string(std::istreambuf_iterator<char>(file), {});
  };
  schema::HostVolume volume;
  ASSERT_TRUE(volume.ParseFromString(bytes("host_volume")));
  EXPECT_EQ(volume.name(), "data");
  EXPECT_EQ(volume.capacity_bytes(), 16 << 20);
  EXPECT_TRUE(volume.host_path().ends_with(volume.id() + "/data"));
  schema::CSIMountRecord mount;
  ASSERT_TRUE(mount.ParseFromString(bytes("csi_mount")));
  EXPECT_EQ(mount.usage(), "rw-file-system-single-node-writer");
  EXPECT_TRUE(mount.staged());

  schema::VolumeMove move;
  ASSERT_TRUE(move.ParseFromString(bytes("volume_move")));
  EXPECT_EQ(move.space() + "/" + move.name(), "default/data");
  EXPECT_EQ(move.status(), "complete");
  EXPECT_TRUE(move.delete_source());
  EXPECT_TRUE(move.source_id().ends_with('1'));
  EXPECT_TRUE(move.target_id().ends_with('2'));
  EXPECT_TRUE(move.target_node_id().ends_with('3'));
  EXPECT_EQ(move.leftover_id(), move.source_id());
}

}  // namespace
}  // namespace steppe::volumes
