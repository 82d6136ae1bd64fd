#include "agent/volumes/sets/restore_sources.h"

#include <gtest/gtest.h>

#include "agent/model/group_data.h"
#include "init/base/text.h"

namespace steppe::volumes {
namespace {

class RestoredVolumes : public testing::Test {
 protected:
  static schema::MomentVolume volume(const std::string& name) {
    schema::MomentVolume made;
    made.mutable_data()->set_kind(model::kNamedVolume);
    made.mutable_data()->set_name(name);
    made.set_directory(name);
    return made;
  }

  Result<> offer(const std::string& id, std::string_view names, schema::MomentManifest saved = {}) {
    schema::BackupSource source;
    source.mutable_backup()->set_id(id);
    for (const std::string_view name : split(names, ' ')) *saved.add_volumes() = volume(std::string(name));
    return chosen.take(source, saved);
  }

  // "BACKUP:DIRECTORY>VOLUME ..."
  std::string taken() const {
    std::vector<std::string> all;
    auto next = chosen.manifest.volumes().begin();
    for (const schema::BackupSource& source : chosen.sources) {
      for (const std::string& directory : source.directories())
        all.push_back(source.backup().id() + ":" + directory + ">" + (next++)->data().name());
    }
    return join(all, " ");
  }

  RestoreSources chosen;
};

TEST_F(RestoredVolumes, ASharedVolumeComesOnceFromTheNewestBackup) {
  chosen.wanted = {volume("media"), volume("state")};
  ASSERT_TRUE(offer("web", "media").ok());
  EXPECT_TRUE(chosen.is_one_whole_backup);
  ASSERT_TRUE(offer("worker", "media state").ok());
  EXPECT_EQ(taken(), "web:media>media worker:state>state");
  EXPECT_TRUE(chosen.wanted.empty());
  EXPECT_FALSE(chosen.is_one_whole_backup);
}

TEST_F(RestoredVolumes, AFormerVolumeComesBackButNotThatOfAnotherInstance) {
  chosen = {
      .wanted = {volume("media")}, .takes_others = true, .untouched = {volume("media").data(), volume("state").data()}};
  ASSERT_TRUE(offer("1", "former media state").ok());
  EXPECT_EQ(taken(), "1:former>former 1:media>media");
}

TEST_F(RestoredVolumes, APartialBackupCountsOnlyIfItLacksWhatIsWanted) {
  schema::MomentManifest partial;
  *partial.add_left_out()->mutable_data() = volume("state").data();
  partial.mutable_left_out(0)->set_error("a device file");
  chosen.wanted = {volume("media")};
  ASSERT_TRUE(offer("1", "media", partial).ok());
  EXPECT_TRUE(chosen.left_out.empty());

  chosen = {.wanted = {volume("media"), volume("state")}};
  ASSERT_TRUE(offer("1", "media", partial).ok());
  EXPECT_EQ(join(chosen.left_out, ""), "named volume state: a device file");
}

TEST_F(RestoredVolumes, AnotherJobGetsOnlyItsOwnVolumes) {
  chosen = {.wanted = {volume("test_media"), volume("test_new")}, .from_job = "shop"};
  chosen.manifest.mutable_instance()->set_job_id("test");
  ASSERT_TRUE(offer("1", "shop_media shop_state").ok());
  ASSERT_TRUE(offer("2", "shop_other").ok());
  EXPECT_EQ(taken(), "1:shop_media>test_media");

  chosen = {.wanted = {volume("mine")}, .from_job = "shop"};
  ASSERT_TRUE(offer("1", "theirs").ok());
  EXPECT_EQ(taken(), "1:theirs>mine");

  chosen = {.wanted = {volume("mine")}, .from_job = "shop"};
  chosen.wanted[0].mutable_data()->set_path("/srv/bound");
  EXPECT_TRUE(offer("1", "theirs").error().message().contains("binds a host path"));
}

TEST_F(RestoredVolumes, VolumesBesideGetDistinctPlainNames) {
  chosen.takes_others = true;
  ASSERT_TRUE(offer("1", "/srv/db srv_db").ok());
  chosen.rename_beside();
  EXPECT_EQ(taken(), "1:/srv/db>srv_db-1 1:srv_db>srv_db-1-1");
}

}  // namespace
}  // namespace steppe::volumes
