#include "drivers/api/container_config.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "drivers/api/container_options.h"
#include "init/base/rng.h"

namespace steppe::drivers {
namespace {

using testing::HasSubstr;

Result<ContainerConfig> with_image(ConfigMap config) {
  config["image"] = "redis";
  return ContainerConfig::parse(config, "docker");
}

TEST(ContainerConfig, VolumesInBothSpellings) {
  const auto config = with_image({{"volumes", ConfigList{"local/a:/a:ro,z", "/opt/b:/b:rslave", "/c"}},
                                  {"mount", ConfigMap{{"source", "named"}, {"target", "/d"}}}});
  ASSERT_TRUE(config.ok()) << config.error().message();
  ASSERT_EQ(config->mounts.size(), 4U);
  EXPECT_TRUE(config->mounts[0].read_only);
  EXPECT_EQ(config->mounts[1].propagation, ContainerMount::Propagation::kSlave);
  EXPECT_EQ(config->mounts[2].type, ContainerMount::Type::kVolume);
  EXPECT_EQ(config->mounts[2].source, "");
  EXPECT_EQ(config->mounts[3].source, "named");
}

TEST(ContainerConfig, PodmansSpellings) {
  const auto config = with_image({{"shm_size", "1g"},
                                  {"working_dir", "/w"},
                                  {"entrypoint", "/init"},
                                  {"devices", ConfigList{"/dev/dri", "/dev/a:/dev/b:rw"}},
                                  {"userns", "keep-id:uid=5,gid=6"}});
  ASSERT_TRUE(config.ok()) << config.error().message();
  EXPECT_EQ(config->shm_size.count, Bytes::gib(1).count);
  EXPECT_EQ(config->work_dir, "/w");
  EXPECT_EQ(config->entrypoint, std::vector<std::string>{"/init"});
  EXPECT_EQ(config->devices.at(1).container_path, "/dev/b");
  EXPECT_EQ(config->user, "5:6");
}

TEST(ContainerConfig, WhatCannotWorkIsRefusedByName) {
  const ConfigMap wrong = {{"mac_address", "02:00:00:00:00:01"},
                           {"network_mode", "backend"},
                           {"storage_opt", ConfigMap{{"size", "1G"}}},
                           {"apparmor_profile", "strict"},
                           {"tmpfs", ConfigList{"/a:mode=9"}},
                           {"systemd", "perhaps"},
                           {"devices", ConfigList{"/dev/a:x"}},
                           {"security_opt", ConfigList{"seccomp=/a.json"}},
                           {"runtime", "runsc"},
                           {"extra_hosts", ConfigList{"a:1.2.3.4\n5.6.7.8 b"}},
                           {"hostname", "a b"},
                           {"ulimit", ConfigMap{{"nofile", "9:1"}}},
                           {"volumes", ConfigList{"a:/"}},
                           {"mount", ConfigMap{{"source", "../other"}, {"target", "/a"}}},
                           {"port_map", ConfigMap{{"http", 70000}}},
                           {"cap_add", ConfigList{"nonsense"}},
                           {"imagee", "redis"}};
  for (const auto& [key, value] : wrong) {
    const auto config = with_image({{key, value}});
    ASSERT_FALSE(config.ok()) << key;
    EXPECT_THAT(config.error().message(), HasSubstr(key));
  }
}

TEST(ContainerConfig, HarmlessSettingsWarn) {
  const ConfigMap harmless = {{"logging", ConfigMap{{"type", "journald"}}},
                              {"security_opt", ConfigList{"label=type:spc_t"}},
                              {"socket", "default"},
                              {"memory_swap", "1g"}};
  const ContainerConfig config = with_image(harmless).value();
  EXPECT_EQ(config.warnings.size(), harmless.size());
  EXPECT_EQ(config.selinux_label, "");
  EXPECT_EQ(with_image({{"selinux_opts", ConfigList{"level:s0:c1"}}})->selinux_label, "level:s0:c1");
}

TEST(ContainerConfig, AnArchiveHasAPathAndAName) {
  const auto parts = [](const char* image) {
    const ContainerConfig config = ContainerConfig::parse({{"image", image}}, "podman").value();
    return config.archive + " " + config.image;
  };
  EXPECT_EQ(parts("oci-archive:local/a.tar"), "local/a.tar localhost/archive:latest");
  EXPECT_EQ(parts("oci-archive:/a.tar:v2"), "/a.tar localhost/archive:v2");
  EXPECT_EQ(parts("docker-archive:a.tar:app:1"), "a.tar app:1");
}

TEST(ContainerConfig, VariablesAreLeftForTheNode) {
  ConfigMap config = {{"image", "${meta.image}"}, {"dns_servers", ConfigList{"${attr.unique.network.ip-address}"}}};
  EXPECT_TRUE(ContainerConfig::validate_written(config, "docker").ok());
  config["nonsense"] = "${a}";
  EXPECT_FALSE(ContainerConfig::validate_written(config, "docker").ok());
}

TEST(ContainerConfig, AnyValueOfAnyKeyIsTakenOrNamed) {
  const std::vector<std::string> keys = {"volumes", "mount", "devices",  "ulimit",      "sysctl",   "userns",
                                         "auth",    "tmpfs", "shm_size", "extra_hosts", "port_map", "network_mode"};
  const std::vector<std::string> pieces = {"",         ":",     "/",  "a", "1",  ",",     "=",    "ro",
                                           "keep-id:", "task:", "-1", "m", "..", "size=", "mode="};
  SeededRng rng(27);
  for (int round = 0; round < 5000; ++round) {
    std::string text;
    for (uint64_t n = rng.below(6); n > 0; --n) text += pieces[rng.below(pieces.size())];
    const std::vector<ConfigValue> shapes = {text, ConfigList{text}, ConfigMap{{"nofile", text}}, 7, true};
    const std::string& key = keys[rng.below(keys.size())];
    const auto config = with_image({{key, shapes[rng.below(shapes.size())]}});
    if (!config.ok()) {
      ASSERT_THAT(config.error().message(), HasSubstr("config key")) << key << " " << text;
      continue;
    }
    for (const ContainerMount& mount : config->mounts) {
      ASSERT_TRUE(mount.type != ContainerMount::Type::kVolume || !mount.source.contains('/')) << text;
    }
  }
}

TEST(ContainerOptions, NothingIsAllowedByDefault) {
  const ContainerOptions options = ContainerOptions::parse({}).value();
  EXPECT_FALSE(options.allow_host_paths);
  const ConfigMap privileges = {{"privileged", true},
                                {"pid_mode", "host"},
                                {"ipc_mode", "host"},
                                {"security_opt", ConfigList{"seccomp:unconfined"}},
                                {"volumes", ConfigList{"/a:/a:rshared"}}};
  for (const auto& [key, value] : privileges) {
    const ContainerConfig task = with_image({{key, value}}).value();
    EXPECT_FALSE(options.permits(task).ok()) << key;
    EXPECT_TRUE(ContainerOptions::parse({{"allow_privileged", true}})->permits(task).ok()) << key;
  }
}

TEST(ContainerOptions, KeysWithoutEffectAreListedAndTheLastRegistryBlockWins) {
  const ConfigList registries = {ConfigMap{{"host", "docker.io"}, {"plain_http", true}},
                                 ConfigMap{{"host", "index.docker.io"}, {"mirrors", "https://mirror.example.org/"}}};
  const auto options = ContainerOptions::parse({{"extra_labels", ConfigList{"job_name"}}, {"registry", registries}});
  ASSERT_TRUE(options.ok()) << options.error().message();
  EXPECT_EQ(options->not_acted_on, std::vector<std::string>{"extra_labels"});
  ASSERT_EQ(options->registries.size(), 1U);
  EXPECT_FALSE(options->registries[0].plain_http);
  EXPECT_EQ(options->registries[0].mirrors, std::vector<std::string>{"https://mirror.example.org"});
}

}  // namespace
}  // namespace steppe::drivers
