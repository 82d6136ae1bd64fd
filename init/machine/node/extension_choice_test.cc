#include "init/machine/node/extension_choice.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "init/io/path_file.h"

namespace steppe::node {
namespace {

class ExtensionChoice : public testing::Test {
 protected:
  void SetUp() override { ASSERT_NE(mkdtemp(root_.data()), nullptr); }
  void TearDown() override { std::filesystem::remove_all(root_); }

  void put(const std::string& name, std::string_view text) {
    const std::filesystem::path path = root_ + "/" + name;
    std::filesystem::create_directories(path.parent_path());
    ASSERT_TRUE(io::create_path(path, text).ok());
  }

  std::string root_ = testing::TempDir() + "extension-choice-XXXXXX";
};

TEST_F(ExtensionChoice, FollowsTheConfigurationAndAddsWifi) {
  EXPECT_EQ(chosen_extensions(root_ + "/").listed, std::nullopt);

  put("run/steppe/config/steppe.hcl.txt", "\ufeffversion = 1\r\nextensions { use = [\"shares\"] }\r\n");
  EXPECT_EQ(chosen_extensions(root_ + "/").listed, std::vector<std::string>{"shares"});

  put("efi/steppe.hcl", "version = 1\nnetwork {\n wifi \"home\" { security = \"open\" }\n}\n");
  EXPECT_EQ(chosen_extensions(root_ + "/").listed, (std::vector<std::string>{"shares", "wifi"}));
}

TEST_F(ExtensionChoice, TakesTheFlavourOfTheCard) {
  EXPECT_FALSE(is_chosen(chosen_extensions(root_ + "/"), "nvidia"));

  put("sys/bus/pci/devices/gtx1080/modalias", "pci:v000010DEd00001B80sv000010DEsd0000119Ebc03sc00i00\n");
  EXPECT_TRUE(is_chosen(chosen_extensions(root_ + "/"), "nvidia-closed"));
  EXPECT_EQ(suggested_extensions(root_ + "/"), std::set<std::string>{"nvidia"});

  put("efi/steppe.hcl", "version = 1\nextensions { use = [\"nvidia\"] }\n");
  EXPECT_EQ(chosen_extensions(root_ + "/").implied, std::vector<std::string>{"nvidia-closed"});
}

TEST_F(ExtensionChoice, SuggestsByVendorAndClass) {
  put("sys/bus/pci/devices/ethernet/modalias", "pci:v00008086d000015BCsv00008086sd00002074bc02sc00i00\n");
  put("sys/bus/pci/devices/wireless/modalias", "pci:v00008086d00002723sv00008086sd00000084bc02sc80i00\n");
  put("sys/bus/pci/devices/radeon/modalias", "pci:v00001002d000073BFsv00001002sd00000E3Abc03sc00i00\n");
  EXPECT_EQ(suggested_extensions(root_ + "/"), (std::set<std::string>{"amdgpu", "wifi"}));

  put("sys/bus/platform/devices/fe00b840.mailbox/modalias", "of:NmailboxT(null)Cbrcm,bcm2835-vchiq\n");
  EXPECT_TRUE(suggested_extensions(root_ + "/").contains("pi-power"));
}

}  // namespace
}  // namespace steppe::node
