#include "init/sys/kernel/host_path.h"

#include <gtest/gtest.h>

#include "init/sys/kernel/test_tree.h"

namespace steppe::kernel {
namespace {

class HostPath : public testing::Test {
 protected:
  using enum HostPlace::Kind;
  HostPlace of_job(const std::string& path) const { return place_host_path(root_, path, NamedBy::kJob); }
  HostPlace of_owner(const std::string& path) const { return place_host_path(root_, path, NamedBy::kOwner); }

  TestTree tree_;
  std::string root_ = tree_.at("host");
};

TEST_F(HostPath, a_new_path_is_the_same_place_for_job_and_owner) {
  EXPECT_EQ(of_job("/srv/steppe-data/"), (HostPlace{kData, root_ + "/srv/steppe-data"}));
  EXPECT_EQ(of_owner("/srv/steppe-data"), of_job("/srv//steppe-data"));
  EXPECT_EQ(of_owner(root_ + "/srv/steppe-data"), of_job("/srv/steppe-data"));
}

TEST_F(HostPath, a_system_file_is_the_machines_unless_data_is_in_its_place) {
  tree_.make_directory("host/etc/passwd/empty");
  EXPECT_EQ(of_job("/etc/passwd"), (HostPlace{kSystem, "/etc/passwd"}));

  tree_.write("host/etc/passwd/empty/file", "");
  EXPECT_EQ(of_job("/etc/passwd"), (HostPlace{kData, root_ + "/etc/passwd"}));
  EXPECT_EQ(of_job("/etc/localtime").kind, kAbsent);
  EXPECT_EQ(of_job("/etc/ssl/certs/shop").kind, kData);
}

TEST_F(HostPath, only_the_owner_keeps_a_directory_outside) {
  tree_.write("old/file", "data");
  EXPECT_EQ(of_owner(tree_.at("old")).path, tree_.at("old"));
  EXPECT_EQ(of_job(tree_.at("old")).path, root_ + tree_.at("old"));
  EXPECT_EQ(of_job("/etc/ssl/certs/../../../../etc/shadow").path, root_ + "/etc/shadow");
}

}  // namespace
}  // namespace steppe::kernel
