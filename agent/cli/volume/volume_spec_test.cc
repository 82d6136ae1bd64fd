#include "agent/cli/volume/volume_spec.h"

#include <gtest/gtest.h>

#include "init/base/rng.h"

namespace steppe::cli {
namespace {

constexpr std::string_view kCsiFile = R"(
id = "a"
type = "csi"
capacity_min = "1GiB"
secrets { key = 1 }
mount_options { mount_flags = ["noatime"] }
topology_request {
  required {
    topology { segments { rack = "1" } }
    topology { segments = { "a.b/zone" = "2" } }
  }
})";

std::string fault_of_spec(const std::string& text) {
  const Result<VolumeSpec> spec = parse_volume_spec("v.hcl", text);
  return spec.ok() ? "" : spec.error().message();
}

TEST(VolumeSpec, HclAndJsonSayTheSame) {
  const std::string json = R"({"id": "a", "type": "csi", "capacity_min": 1073741824, "secrets": [{"key": "1"}],
    "mount_options": {"mount_flags": ["noatime"]},
    "topology_request": {"required": {"topology": [{"segments": {"rack": "1"}}, {"segments": {"a.b/zone": "2"}}]}}})";
  for (const std::string& text : {std::string(kCsiFile), json}) {
    const Result<VolumeSpec> spec = parse_volume_spec("v", text);
    ASSERT_TRUE(spec.ok()) << spec.error().message();
    EXPECT_EQ(spec->csi.requested_capacity_min(), 1 << 30);
    EXPECT_EQ(spec->csi.secrets().at("key"), "1");
    EXPECT_EQ(spec->csi.mount_options().mount_flags(0), "noatime");
    EXPECT_EQ(spec->csi.requested_topologies().required(1).segments().at("a.b/zone"), "2");
  }
}

TEST(VolumeSpec, AFaultNamesItsKey) {
  EXPECT_TRUE(fault_of_spec("name = \"a\"").starts_with("v.hcl: type: expected"));
  EXPECT_TRUE(fault_of_spec("type = \"host\"\nsecrets {}").starts_with("v.hcl: secrets: unknown key"));
  EXPECT_TRUE(fault_of_spec("type = \"host\"\ncapability { mode = 1 }").starts_with("v.hcl: capability.mode: unknown"));
  EXPECT_TRUE(fault_of_spec("type = \"host\"\ncapacity_min = \"much\"").starts_with("v.hcl: capacity_min: "));
}

TEST(VolumeSpec, ADamagedFileIsReadOrNamed) {
  SeededRng rng(1);
  for (int round = 0; round < 2000; ++round) {
    std::string text(kCsiFile);
    for (int i = 0; i < 3; ++i) text[rng.below(text.size())] = text[rng.below(text.size())];
    const std::string fault = fault_of_spec(text);
    EXPECT_TRUE(fault.empty() || fault.contains("v.hcl")) << text << fault;
  }
}

}  // namespace
}  // namespace steppe::cli
