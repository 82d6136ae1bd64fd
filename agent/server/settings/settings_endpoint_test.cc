#include <gmock/gmock.h>

#include "agent/schema/operating.pb.h"
#include "agent/server/test_cluster.h"
#include "agent/state/settings/cluster_settings.h"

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

  std::string changed() {
    const schema::ClusterSettingsReply reply = cluster_.call<Method::kClusterGetSettings>(schema::EmptyRequest());
    std::string text;
    for (const schema::ClusterSetting& one : reply.settings()) {
      if (one.value() != one.recommended()) text += one.name() + "=" + one.value() + " ";
    }
    return text;
  }

  TestCluster cluster_;
};

TEST_F(ClusterSettingsTest, EachHasItsDefaultAndIsSetAlone) {
  for (const cluster_settings::Setting* one : cluster_settings::all()) {
    const std::string name(one->name);
    EXPECT_EQ(changed(), "");
    cluster_.call<Method::kClusterSetSettings>(setting({{name, "False"}}));
    EXPECT_EQ(changed(), name + "=off ");
    cluster_.call<Method::kClusterSetSettings>(setting({{name, "on"}}));
  }
}

TEST_F(ClusterSettingsTest, AFolderTurnsOneOffOnlyWithConsent) {
  schema::ClusterSettingsRequest request = setting({{"standby-copies", "off"}, {"kept-pulls", "1GiB"}}), plan;
  request.set_declared(true);
  plan.set_declared(true);
  *plan.mutable_plan() = request.values();

  const schema::ClusterSettingsReply planned = cluster_.call<Method::kClusterSetSettings>(plan);
  ASSERT_EQ(planned.harms_size(), 1);
  EXPECT_THAT(cluster_.failure<Method::kClusterSetSettings>(request).message(), HasSubstr(planned.harms(0).id()));
  EXPECT_EQ(changed(), "");

  request.mutable_write()->add_accept(planned.harms(0).id());
  cluster_.call<Method::kClusterSetSettings>(request);
  EXPECT_EQ(changed(), "standby-copies=off kept-pulls=1GiB ");
  EXPECT_EQ(cluster_.call<Method::kClusterSetSettings>(plan).harms_size(), 0) << "it is off already";
}

TEST_F(ClusterSettingsTest, TheFirstChoiceInASharedRowKeepsTheOtherDefault) {
  cluster_.call<Method::kClusterSetSettings>(setting({{"kept-pulls", "300MiB"}}));
  EXPECT_EQ(changed(), "kept-pulls=300MiB ");
}

TEST_F(ClusterSettingsTest, OneWrongEntryChangesNothing) {
  const std::array<const char*, 3> cases[] = {{"pin_image", "on", "Did you mean pin-images?"},
                                              {"zzz", "on", "There are: wait-for-homes"},
                                              {"pin-images", "maybe", "must be on or off"},
                                              {"kept-pulls", "5", "with its unit"},
                                              {"kept-pulls", "2PiB", "at most 1 PiB"}};
  for (const auto& [name, value, error] : cases) {
    const auto refusal = cluster_.failure<Method::kClusterSetSettings>(setting({{"catch-up", "off"}, {name, value}}));
    EXPECT_THAT(refusal.message(), HasSubstr(error));
  }
  EXPECT_EQ(changed(), "");
}

}  // namespace
}  // namespace steppe::server
