#include "agent/client/volumes/data_paths.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "tests/support/scratch_directory.h"

namespace steppe::client {
namespace {

TEST(DataPaths, ALinkLeadsNeitherOutOfTheRootNorToTheAgentsOwnFiles) {
  const ScratchDirectory scratch;
  const std::string top = std::filesystem::canonical(scratch.path());
  scratch.append("host/srv/file", "");
  scratch.append("state/secret", "");
  std::filesystem::create_symlink("srv", top + "/host/inside");
  std::filesystem::create_symlink("../state", top + "/host/out");

  VolumeSettings machine, host;
  machine.host_path_root = top + "/host";
  EXPECT_EQ(resolve_host_path(machine, top + "/host/inside/new/").value(), top + "/host/srv/new");
  EXPECT_EQ(resolve_host_path(machine, top + "/host/out").error().code(), Code::kDenied);

  EXPECT_TRUE(resolve_host_path(host, top + "/host/out").ok());
  host.own_dirs = {top + "/state"};
  for (const std::string& path : {top + "/host/out", top + "/state/below", top, std::string("/")})
    EXPECT_EQ(resolve_host_path(host, path).error().code(), Code::kDenied) << path;
}

}  // namespace
}  // namespace steppe::client
