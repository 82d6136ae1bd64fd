#include <gmock/gmock.h>

#include "agent/schema/containers.pb.h"
#include "agent/schema/homes.pb.h"
#include "agent/schema/operating.pb.h"
#include "agent/server/test_cluster.h"
#include "agent/state/settings/cluster_settings.h"
#include "agent/state/settings/cluster_versions.h"

namespace steppe::server {
namespace {

using endpoint::Method;
using testing::HasSubstr;

class ClusterSettingsTest : public testing::Test {
 protected:
  ClusterSettingsTest() { cluster_.make_keys(); }

  static schema::ClusterSettingsRequest setting(const std::map<std::string, std::string>& values) {
    schema::ClusterSettingsRequest request;
    request.mutable_values()->insert(values.begin(), values.end());
    return request;
  }

  std::string turned_on() {
    const schema::ClusterSettingsReply reply = cluster_.call<Method::kClusterGetSettings>(schema::EmptyRequest());
    std::string text;
    for (const schema::ClusterSetting& one : reply.settings()) {
      if (one.value() != "off") text += one.name() + "=" + one.value() + " ";
    }
    return text;
  }

  TestCluster cluster_;
};

TEST_F(ClusterSettingsTest, EachIsSetAlone) {
  for (const cluster_settings::Setting* one : cluster_settings::all()) {
    const std::string name(one->name), value = one->text(one->in_new_clusters);
    EXPECT_EQ(turned_on(), "");
    cluster_.call<Method::kClusterSetSettings>(setting({{name, value}}));
    EXPECT_EQ(turned_on(), std::format("{}={} ", name, value));
    cluster_.call<Method::kClusterSetSettings>(setting({{name, "False"}}));
  }
}

TEST_F(ClusterSettingsTest, TheEarlierMethodsShareItsRows) {
  cluster_.call<Method::kClusterSetSettings>(
      setting({{"pin-images", "on"}, {"kept-pulls", "1GiB"}, {"wait-for-homes", "on"}}));
  EXPECT_TRUE(cluster_.call<Method::kHomeGetSettings>(schema::EmptyRequest()).settings().wait_for_homes());

  schema::ContainerSettingsRequest request;
  request.set_kept_pulls_mb(300);
  EXPECT_TRUE(cluster_.call<Method::kContainersSetSettings>(request).pin_images());
  EXPECT_EQ(turned_on(), "wait-for-homes=on pin-images=on kept-pulls=300MiB ");
}

TEST_F(ClusterSettingsTest, OneWrongEntryChangesNothing) {
  const std::array<const char*, 3> cases[] = {{"pin_image", "on", "Did you mean pin-images?"},
                                              {"zzz", "on", "There are: wait-for-homes"},
                                              {"pin-images", "maybe", "must be on or off"},
                                              {"kept-pulls", "5", "with its unit"},
                                              {"kept-pulls", "2PiB", "at most 1 PiB"}};
  for (const auto& [name, value, error] : cases) {
    const auto refusal =
        cluster_.failure<Method::kClusterSetSettings>(setting({{"own-names-first", "on"}, {name, value}}));
    EXPECT_THAT(refusal.message(), HasSubstr(error));
  }
  EXPECT_EQ(turned_on(), "");
}

TEST_F(ClusterSettingsTest, ASettingOfALaterVersionWaitsForFinalize) {
  cluster_settings::Setting later = cluster_settings::kPinImages;
  later.cluster_version = cluster_.snapshot().cluster_version() + 1;
  EXPECT_THAT(cluster_settings::check(cluster_.snapshot(), {&later, 1}).error().message(),
              HasSubstr("cluster finalize"));
  EXPECT_TRUE(cluster_settings::check(cluster_.snapshot(), {&later, 0}).ok());
}

TEST(ClusterVersions, EachBringsSomething) {
  EXPECT_THAT(cluster_settings::lacking_at(state::newest_cluster_version()), testing::IsEmpty());
  for (uint32_t version = 1; version < state::newest_cluster_version(); ++version)
    EXPECT_GT(cluster_settings::lacking_at(version).size(), cluster_settings::lacking_at(version + 1).size());
}

}  // namespace
}  // namespace steppe::server
