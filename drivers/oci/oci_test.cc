// The pure parts. The scripts in tests/integration/containers run containers.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "drivers/oci/container_plan.h"
#include "drivers/oci/image_user.h"

namespace steppe::oci {
namespace {

using testing::ElementsAre;

Result<isolate::Account> user_of_image(std::string_view user, const std::vector<std::string>& extra = {}) {
  return resolve_image_user("root:x:0:0::/root:\r\n# a:x:5:5\napp:x:1000:100::/home/app:\n7:x:0:0::/:\nbroken\n",
                            "users:x:100:\naudio:x:29:other,app\n", user, extra);
}

TEST(ImageUser, ByNameWithItsGroupsAndHome) {
  const isolate::Account app = user_of_image("app", {"44"}).value();
  EXPECT_EQ(app.uid, 1000U);
  EXPECT_EQ(app.home, "/home/app");
  EXPECT_THAT(app.groups, ElementsAre(29, 44, 100));
  EXPECT_THAT(user_of_image("app:7")->groups, ElementsAre(7));
  EXPECT_EQ(user_of_image("")->home, "/root");
}

TEST(ImageUser, ANumberNeverBecomesRoot) {
  EXPECT_EQ(user_of_image("7")->uid, 7U);
  EXPECT_EQ(user_of_image("7")->home, "/");
  for (const char* user : {"4294967296", "2147483648", "-1", "nobody", "app:nothing"}) {
    EXPECT_FALSE(user_of_image(user).ok()) << user;
  }
}

TEST(ContainerArguments, AsDockerComposesThem) {
  const drivers::ImageProcess image{.entrypoint = {"entry"}, .command = {"cmd"}};
  EXPECT_THAT(container_arguments({}, image), ElementsAre("entry", "cmd"));
  EXPECT_THAT(container_arguments({.args = {"a"}}, image), ElementsAre("entry", "a"));
  EXPECT_THAT(container_arguments({.command = "c", .args = {"a"}}, image), ElementsAre("entry", "c", "a"));
  EXPECT_THAT(container_arguments({.entrypoint = {"e"}}, image), ElementsAre("e"));
  EXPECT_THAT(container_arguments({.command = "c", .entrypoint = {""}}, image), ElementsAre("c"));
}

TEST(SystemdMode, FollowsTheCommandUnlessItIsSet) {
  using enum drivers::ContainerConfig::Systemd;
  EXPECT_TRUE(runs_systemd({.systemd = kByCommand}, {.command = {"/lib/systemd/systemd"}}));
  EXPECT_FALSE(runs_systemd({.systemd = kByCommand}, {.command = {"/init"}}));
  EXPECT_FALSE(runs_systemd({}, {.command = {"/sbin/init"}}));
  EXPECT_TRUE(runs_systemd({.systemd = kAlways}, {}));
}

TEST(Devices, MemoryDisksAndTheTpmGiveTheHostAway) {
  EXPECT_TRUE(gives_host_away({'c', 1, 1}, "mem"));
  EXPECT_TRUE(gives_host_away({'b', 8, 0}, ""));
  EXPECT_TRUE(gives_host_away({'c', 10, 224}, ""));
  EXPECT_TRUE(gives_host_away({'c', 253, 65536}, "tpmrm"));
  EXPECT_TRUE(gives_host_away({'c', 241, 0}, "nvme"));

  EXPECT_FALSE(gives_host_away({'c', 1, 3, true, false}, "mem"));
  EXPECT_FALSE(gives_host_away({'c', 188, 0}, "tty"));
  EXPECT_FALSE(gives_host_away({'c', 226, 128}, "drm"));
}

}  // namespace
}  // namespace steppe::oci
