#include "init/sys/kernel/program_view.h"

#include <gtest/gtest.h>

#include <unistd.h>
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/test_tree.h"

namespace steppe::kernel {
namespace {

class ProgramView : public testing::Test {
 protected:
  void SetUp() override {
    if (::geteuid() != 0) GTEST_SKIP() << "mounting needs root";
    tree_.write("image/tasks/usr/bin/steppe-sh", "of the image");
    tree_.write("image/tasks/usr/bin/steppe-sort", "of the image");
    tree_.write("extensions/tools/tasks/usr/bin/steppe-sort", "of tools");
    tree_.write("extensions/wifi/usr/lib/firmware/file", "");
  }

  TestTree tree_;
  ProgramSources sources_{tree_.at("image"), "tasks", tree_.at("extensions"), tree_.at("host")};
};

TEST_F(ProgramView, an_extension_lies_over_the_task_root) {
  Result<DetachedMount> mount = mount_program_root(sources_);
  ASSERT_TRUE(mount.ok()) << mount.error().message();

  const Beneath root(mount->release(), "root");
  EXPECT_EQ(root.read("usr/bin/steppe-sh", Bytes(99)).value_or(""), "of the image");
  EXPECT_EQ(root.read("usr/bin/steppe-sort", Bytes(99)).value_or(""), "of tools");
  EXPECT_FALSE(root.stat("etc/passwd").ok());
}

TEST_F(ProgramView, has_the_programs_and_the_host_which_stays_without_them) {
  const Result<> entered = in_program_view(sources_, [&] {
    EXPECT_EQ(read_host_file("/usr/bin/steppe-sort").value_or(""), "of tools");
    EXPECT_TRUE(read_host_file("/etc/passwd").ok());
    std::ofstream("/opt/note") << "kept";
  });

  ASSERT_TRUE(entered.ok()) << entered.error().message();
  EXPECT_EQ(tree_.read("host/opt/note"), "kept");
  EXPECT_FALSE(read_host_file("/usr/bin/steppe-sort").ok());
}

TEST_F(ProgramView, an_image_without_a_task_root_has_none) {
  sources_.directory = "none";
  EXPECT_EQ(make_program_view(sources_).error().code(), Code::kNotFound);
}

}  // namespace
}  // namespace steppe::kernel
