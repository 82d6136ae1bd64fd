#include "agent/os/images/fit.h"

#include <gtest/gtest.h>

namespace steppe::images {
namespace {

// The machine's image offers "gpu" and "shares", and it uses "shares".
class ExtensionFit : public testing::Test {
 protected:
  using Names = std::vector<std::string>;

  ExtensionFit() {
    image_.set_version("2");
    machine_.set_version("1");
    machine_.set_has_slots(true);
    machine_.add_extensions("old shares");
    use().add_offered("gpu");
    use().add_offered("shares");
    use().add_chosen("shares");
    use().add_absent("gpu");
  }
  schema::ExtensionUse& use() { return *machine_.mutable_extension_use(); }
  void add(const std::string& name, uint64_t size) {
    schema::ImageExtension& extension = *image_.add_extensions();
    extension.set_name(name);
    extension.set_size(size);
  }
  std::string refusal(const Names* more = nullptr) {
    return refusal_of(image_, machine_, upgrade::Downgrade::kRefuse, more);
  }

  schema::Image image_;
  schema::MachineReport machine_;
};

TEST_F(ExtensionFit, AMachineLosesNoneThatItUses) {
  EXPECT_TRUE(refusal().starts_with("it would lose the extension shares:"));

  add("shares", 1);
  use().add_chosen("one that it never had");
  EXPECT_EQ(refusal(), "");

  use().set_all(true);
  EXPECT_TRUE(refusal().starts_with("it would lose the extension gpu:"));
  const Names fewer{"shares"};
  EXPECT_EQ(refusal(&fewer), "");

  use().add_chosen("!gpu");
  EXPECT_EQ(refusal(), "") << "it has no such card";
}

TEST_F(ExtensionFit, OnlyThoseInUseHaveToBePublished) {
  add("shares", 1);
  add("gpu", 0);
  EXPECT_EQ(refusal(), "");

  const Names gpu{"gpu"}, java{"java"};
  EXPECT_TRUE(refusal(&gpu).starts_with("it lacks the extension gpu"));
  EXPECT_EQ(refusal(&java), "the image has no extension java");
}

TEST_F(ExtensionFit, AnOlderAgentNeedsAll) {
  machine_.clear_extension_use();
  EXPECT_TRUE(refusal().starts_with("it would lose its extensions"));

  add("gpu", 0);
  EXPECT_TRUE(refusal().starts_with("it lacks the extension gpu"));
}

TEST_F(ExtensionFit, AnotherOneComesFromThePublishedImage) {
  EXPECT_EQ(extension_refusal(nullptr, machine_, {"shares"}), "");
  EXPECT_EQ(extension_refusal(nullptr, machine_, {"java"}), "its image 1 has no extension java");
  EXPECT_TRUE(extension_refusal(nullptr, machine_, {"gpu"}).starts_with("it lacks the extension gpu"));

  add("gpu", 1);
  EXPECT_EQ(extension_refusal(&image_, machine_, {"gpu"}), "");
}

}  // namespace
}  // namespace steppe::images
