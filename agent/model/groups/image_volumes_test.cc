#include "agent/model/groups/image_volumes.h"

#include <gtest/gtest.h>

#include <fstream>

namespace steppe::model {
namespace {

TEST(ImageVolumes, HaveNamesThatNeverChange) {
  EXPECT_EQ(image_volume_name({"shop", "db"}, 0, "/var/lib/db"), "shop_db_at_var.lib.db");
  EXPECT_EQ(image_volume_name({"shop", "db"}, 12, "/root/.a b"), "shop_db.12_at_root._2ea_20b");

  const std::string path = "/" + std::string(300, 'x');
  EXPECT_EQ(image_volume_name({"shop", "db"}, 0, path).size(), 200U);
  EXPECT_NE(image_volume_name({"shop", "db"}, 0, path), image_volume_name({"shop", "db"}, 0, path + "y"));
}

TEST(ImageVolumes, StoredNamesAreFoundAgain) {
  std::ifstream file("tests/data/image-volumes-1.tsv");
  std::string project, service, path, name;
  int rows = 0;
  for (uint64_t index = 0; file >> project >> service >> index >> path >> name; ++rows) {
    EXPECT_EQ(image_volume_name({project, service}, index, path), name);
    EXPECT_TRUE(image_volume_path({project, service}, name).has_value()) << name;
  }
  EXPECT_EQ(rows, 5);
}

TEST(ImageVolumes, AreKnownByTheirNames) {
  EXPECT_EQ(image_volume_path({"shop", "db"}, "shop_db.12_at_root._2ecache"), "/root/.cache");
  for (const char* other : {"shop_db", "shop_db_data", "shop_db2_at_data", "blog_db_at_data"})
    EXPECT_EQ(image_volume_path({"shop", "db"}, other), std::nullopt) << other;
}

}  // namespace
}  // namespace steppe::model
