#include <gtest/gtest.h>

#include <algorithm>

#include "image/spec/lock.h"
#include "image/spec/module_classes.h"
#include "image/spec/spec.h"
#include "init/io/path_file.h"
#include "tests/reference/unexplained_names.h"

namespace steppe::spec {
namespace {

const std::string kGood = R"(
variable "bin" { default = "out" }
image {
  version          = "1.2.3"
  security_version = 4
  date             = "1970-01-02T00:00:00Z"
}
kernel {
  package   = "linux-image-amd64"
  classes   = ["virtio"]
  arguments = ["quiet"]
}
boot { init = "${var.bin}/init" }
root {
  file "/usr/bin/x" {
    source = "/abs/x"
    mode   = "0755"
  }
  file "/etc/empty" { content = "" }
  link "/lib" { target = "usr/lib" }
  package "libc6" { files = ["/usr/lib/*/libc.so.6"] }
  bundle "/etc/ca.crt" {
    package = "ca-certificates"
    files   = ["*.crt"]
  }
}
task_root {
  packages = ["dash", "sed"]
  links    = { "/bin" = "usr/bin" }
}
extension "gpu" {
  sha256 = "0123456789abcdef0123456789ABCDEF0123456789abcdef0123456789abcdef"
  size   = 4096
}
extension "nic" {
  modules = ["e100"]
  package "firmware-intel-misc" { files = ["/usr/lib/firmware/e100/*"] }
  link "/usr/lib/firmware/x" { target = "y" }
}
extension "far" { path = "far.ext" }
archive {
  components = ["non-free-firmware"]
  security   = "http://mirror/debian-security"
}
limits { image = "5MiB" }
)";

TEST(Spec, ReadsEverything) {
  auto spec = parse_spec(kGood, "/specs/a.hcl", {{"bin", "/given"}});
  ASSERT_TRUE(spec.ok()) << spec.error().message();
  EXPECT_EQ(spec->image.version, "1.2.3");
  EXPECT_EQ(spec->image.date_s, 86400);
  EXPECT_EQ(spec->boot.init, "/given/init");
  EXPECT_EQ(parse_spec(kGood, "/specs/a.hcl", {})->boot.init, "/specs/out/init");
  EXPECT_EQ(spec->files[0].mode, 0755u);
  EXPECT_TRUE(spec->files[1].content && spec->files[1].content->empty());
  EXPECT_EQ(spec->limits.image, Bytes::mib(5));
  EXPECT_EQ(Limits().image, Bytes::mib(68)) << "the default has room for the kernel of arm64 and the agent";
  EXPECT_EQ(spec->extensions[0].digest, "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef");
  EXPECT_FALSE(spec->extensions[0].made_here());
  EXPECT_TRUE(spec->extensions[1].made_here());
  EXPECT_EQ(spec->extensions[1].modules, TextList{"e100"});
  EXPECT_EQ(spec->extensions[1].packages[0].package, "firmware-intel-misc");
  EXPECT_EQ(spec->extensions[2].file, "/specs/far.ext");
  EXPECT_EQ(spec->archive.components, TextList{"non-free-firmware"});
  EXPECT_EQ(spec->archive.security, "http://mirror/debian-security");
  EXPECT_EQ(spec->task_root.links.at("/bin"), "usr/bin");
}

// It is the reference: what the parser knows is explained there.
TEST(Spec, ItsExampleHasEveryName) {
  const std::string example = *io::read_path("image/example.hcl", Bytes::mib(1));
  const auto findings = [](const std::string& text) {
    auto spec = parse_spec(text, "/specs/example.hcl", {});
    return spec.ok() ? std::string() : std::string(spec.error().message());
  };
  EXPECT_EQ(findings(example), "");
  EXPECT_EQ(reference::unexplained_names(example, findings), std::vector<std::string>());
  std::string without = example;
  const size_t line = without.find("  # directory = ");
  without.erase(line, without.find('\n', line) + 1 - line);
  EXPECT_EQ(reference::unexplained_names(without, findings), std::vector<std::string>{"kernel: directory"});
}

TEST(Spec, SaysWhatIsWrongAndWhere) {
  const struct {
    std::string from, to, expected;
  } cases[] = {
      {"security_version", "security_versoin", "did you mean \"security_version\""},
      {"root {", "rot {", "Unknown block"},
      {"\"1.2.3\"", "\"V1\"", "image.version"},
      {"\"1.2.3\"", "null", "image.version must be set"},
      {"= 4\n", "= 0\n", "a whole number from 1"},
      {"\"0755\"", "\"4755\"", "octal mode"},
      {"\"0755\"", "755.5", "octal mode"},
      {"\"virtio\"", "\"virtual\"", "no module class"},
      {"\"quiet\"", "\"a\\nb\"", "control character"},
      {"[\"virtio\"]", "{}", "kernel.classes"},
      {"\"5MiB\"", "\"five\"", "a size such as"},
      {"1970-01-02T00:00:00Z", "yesterday", "a time such as"},
      {"0123456789abcdef0123456789ABCDEF", "0123", "64 hexadecimal digits"},
      {"  size   = 4096", "", "size must be set"},
      {"{ path = \"far.ext\" }", "{}", "path must be set: one of"},
      {"{ path = \"far.ext\" }", "{\n path = \"far.ext\"\n modules = [\"x\"]\n}", "path must be set: one of"},
      {"{ path = \"far.ext\" }", "{\n nvidia_driver {}\n}", "the package with the modules' sources"},
      {"extension \"far\"", "extension \"FAR\"", "at most 32 of a-z"},
      {"[\"non-free-firmware\"]", "[\"../x\"]", "no component"},
      {"\"http://mirror/", "\"http://mirror/ trixie", "an address such as"},
      {"  package   = \"linux-image-amd64\"", "", "kernel.package must be set"},
      {"content = \"\"", "", "source must be set"},
      {"target = \"usr/lib\"", "", "target must be set"},
      {"boot { init", "boot { unit", "did you mean \"init\""},
      {"${var.bin}", "${var.ban}", "ban"},
      {"limits {", "sign {\n certificate = \"a\"\n enroll = \"force\"\n}\nlimits {", "it takes `key`"},
      {"limits {", "sign {\n key = \"a\"\n certificate = \"a\"\n enroll = \"always\"\n}\nlimits {", "\"if-safe\""},
  };
  for (const auto& one : cases) {
    std::string text = kGood;
    const size_t at = text.find(one.from);
    ASSERT_NE(at, text.npos) << one.from;
    text.replace(at, one.from.size(), one.to);
    auto spec = parse_spec(text, "/specs/a.hcl", {});
    ASSERT_FALSE(spec.ok()) << one.to;
    EXPECT_NE(spec.error().message().find(one.expected), std::string::npos) << one.to << ": " << spec.error().message();
    EXPECT_NE(spec.error().message().find("/specs/a.hcl:"), std::string::npos) << spec.error().message();
  }
}

// As docs/images.md has it: the keys are named by -sign, the rest stands in the spec.
TEST(Spec, LeavesTheKeysToTheCommandLine) {
  const std::string text = kGood + "sign {\n enroll = \"force\"\n rotation = \"../keys/rotation/first\"\n}\n";
  EXPECT_FALSE(parse_spec(text, "/specs/a.hcl", {}).ok());
  const auto spec = parse_spec(text, "/specs/a.hcl", {}, Keys::kElsewhere);
  ASSERT_TRUE(spec.ok()) << spec.error().message();
  EXPECT_EQ(spec->signing.rotation, "/specs/../keys/rotation/first");
}

TEST(Spec, RefusesUnknownVariables) {
  EXPECT_FALSE(parse_spec(kGood, "a.hcl", {{"bni", "x"}}).ok());
  EXPECT_FALSE(parse_spec("variable \"x\" {}\n" + kGood, "a.hcl", {}).ok()) << "a variable without a value";
}

TEST(Lock, ThereAndBack) {
  const Spec spec = *parse_spec(kGood, "/specs/a.hcl", {});
  const std::string digest(64, 'a');
  Lock lock{.packages = {{Role::kKernel, "linux-image-6.12", "6.12.1-1", "amd64", digest},
                         {Role::kTask, "dash", "1:0.5~x+b1", "amd64", digest}},
            .asked = wanted_packages(spec)};
  ASSERT_EQ(lock.asked.size(), 6u);
  auto back = parse_lock(write_lock(lock), "a.lock");
  ASSERT_TRUE(back.ok()) << back.error().message();
  EXPECT_EQ(back->packages, lock.packages);
  EXPECT_TRUE(check_lock(spec, *back, "a.lock").ok());
  back->asked.pop_back();
  EXPECT_NE(check_lock(spec, *back, "a.lock").error().message().find("+firmware-intel-misc (extension)"), std::string::npos);
  EXPECT_EQ(lock_path(spec), "/specs/a.lock");
}

TEST(Lock, IsWithoutWhatTheTasksDoWithout) {
  const std::string digest(64, 'a');
  Lock lock{.packages = {{Role::kRoot, "libc6", "1", "amd64", digest}, {Role::kTask, "dash", "1", "amd64", digest}, {Role::kTask, "libc6", "1", "amd64", digest}}, .asked = {}};
  leave_out({.packages = {"dash"}, .without = {"libc6"}, .remove = {}, .links = {}}, lock);
  ASSERT_EQ(lock.packages.size(), 2u);
  EXPECT_EQ(lock.packages[0].role, Role::kRoot) << "the host's own stays";
  EXPECT_EQ(lock.packages[1].name, "dash");
}

TEST(Architectures, HaveLocksAndBootProgramsOfTheirOwn) {
  const std::string text = "variable \"arch\" { default = \"amd64\" }\nimage {\n  version = \"1\"\n  architecture = var.arch\n}\nkernel { directory = \"/\" }\nboot {\n  init = \"i\"\n}\n";
  const Spec first = *parse_spec(text, "/specs/a.hcl", {});
  EXPECT_EQ(lock_path(first), "/specs/a.lock");
  EXPECT_EQ(first.boot.stub, "/usr/lib/systemd/boot/efi/linuxx64.efi.stub");
  const Spec second = *parse_spec(text, "/specs/a.hcl", {{"arch", "arm64"}});
  EXPECT_EQ(lock_path(second), "/specs/a.arm64.lock");
  EXPECT_EQ(second.boot.stub, "/usr/lib/systemd/boot/efi/linuxaa64.efi.stub");
  EXPECT_EQ(second.boot.loader, "/usr/lib/systemd/boot/efi/systemd-bootaa64.efi");
  EXPECT_TRUE(wanted_packages(second).empty());
  std::string with = text;
  with.replace(with.find("init = \"i\""), 10, "init = \"i\"\n  package = \"systemd-boot-efi\"\n");
  EXPECT_EQ(wanted_packages(*parse_spec(with, "/specs/a.hcl", {})), (std::vector<std::pair<Role, std::string>>{{Role::kBoot, "systemd-boot-efi"}}));
  with.replace(with.find("\n  package"), 1, "\n  stub = \"x\"\n");
  EXPECT_FALSE(parse_spec(with, "/specs/a.hcl", {}).ok()) << "a package and a path";
}

TEST(Lock, RefusesWhatItDoesNotKnow) {
  EXPECT_EQ(parse_lock("steppe-lock 2\n", "a.lock").error().code(), Code::kUnsupported);
  for (const char* text : {"", "nonsense\n", "steppe-lock 1\npackage\n", "steppe-lock 1\nasked moon x\n",
                           "steppe-lock 1\nasked task ../x\n", "steppe-lock 1\npackage task a 1 amd64 abc\n"}) {
    auto lock = parse_lock(text, "a.lock");
    ASSERT_FALSE(lock.ok()) << text;
    EXPECT_NE(lock.error().message().find("a.lock"), std::string::npos);
  }
}

TEST(Product, SpecAndLocksBelongTogether) {
  for (const char* arch : {"amd64", "arm64"}) {
    const Spec spec = *parse_spec(*io::read_path("image/steppe.hcl", Bytes::mib(1)), "image/steppe.hcl", {{"arch", arch}});
    auto lock = parse_lock(*io::read_path(lock_path(spec), Bytes::mib(1)), lock_path(spec));
    ASSERT_TRUE(lock.ok()) << lock.error().message();
    EXPECT_TRUE(check_lock(spec, *lock, lock_path(spec)).ok()) << arch;
    for (const LockedPackage& one : lock->packages) EXPECT_TRUE(one.architecture == arch || one.architecture == "all") << one.name;
  }
}

TEST(Product, IsStrictOnlyWhenAsked) {
  const std::string text = *io::read_path("image/steppe.hcl", Bytes::mib(1));
  EXPECT_EQ(parse_spec(text, "image/steppe.hcl", {})->hardening_level, HardeningLevel::kStandard);
  EXPECT_EQ(parse_spec(text, "image/steppe.hcl", {{"hardening", "strict"}})->hardening_level, HardeningLevel::kStrict);
}

TEST(Product, OnlyAnImageWithNvidiasDriverTakesItsPackages) {
  const std::string text = *io::read_path("image/steppe.hcl", Bytes::mib(1));
  const Lock whole = *parse_lock(*io::read_path("image/steppe.lock", Bytes::mib(1)), "steppe.lock");
  const std::string kernel = std::ranges::find(whole.packages, Role::kKernel, &LockedPackage::role)->version;
  for (const std::string nvidia : {"none", "debian"}) {
    const Spec spec = *parse_spec(text, "image/steppe.hcl", {{"nvidia", nvidia}});
    Lock lock = whole;
    EXPECT_TRUE(check_lock(spec, lock, "steppe.lock").ok()) << nvidia;
    leave_out_disabled(spec, lock);
    const auto is_headers = [&](const LockedPackage& one) { return one.role == Role::kHeaders && one.version == kernel; };
    EXPECT_EQ(std::ranges::count_if(lock.packages, is_headers), nvidia == "none" ? 0 : 3) << nvidia;
    EXPECT_EQ(std::ranges::contains(lock.packages, "nvidia-kernel-dkms", &LockedPackage::name), nvidia != "none");
    EXPECT_EQ(spec.waivers.size(), 1u) << nvidia;
  }
  const auto arm = parse_spec(text, "image/steppe.hcl", {{"nvidia", "debian"}, {"arch", "arm64"}});
  ASSERT_FALSE(arm.ok());
  EXPECT_TRUE(arm.error().message().contains("for amd64 images only")) << arm.error().message();
}

TEST(Product, AnotherDriverOfNvidiasNeedsAnotherLock) {
  const std::string text = *io::read_path("image/steppe.hcl", Bytes::mib(1));
  const auto parse = [&](const Variables& variables) { return parse_spec(text, "image/steppe.hcl", variables); };
  EXPECT_EQ(lock_path(*parse({{"nvidia", "deb https://example.org/ /"}})), "image/steppe.nvidia.lock");
  EXPECT_TRUE(parse({{"nvidia", "waived"}}).error().message().contains("expected a line of apt's sources"));
  EXPECT_TRUE(parse({{"nvidia_branch", "new"}}).error().message().contains("expected a number"));

  const Lock lock = *parse_lock(*io::read_path("image/steppe.lock", Bytes::mib(1)), "steppe.lock");
  EXPECT_TRUE(check_lock(*parse({{"nvidia_branch", "580"}}), lock, "steppe.lock").error().message().contains("+branch:580"));
}

TEST(Product, EachKernelHasItsLock) {
  const std::string text = *io::read_path("image/steppe.hcl", Bytes::mib(1));
  const std::pair<Variables, std::string> cases[] = {
      {{}, "image/steppe.lock"},
      {{{"kernel", "backports"}}, "image/steppe.backports.lock"},
      {{{"arch", "arm64"}}, "image/steppe.arm64.backports.lock"},
      {{{"arch", "arm64"}, {"kernel", "stable"}}, "image/steppe.arm64.lock"},
  };
  for (const auto& [variables, path] : cases) {
    const Spec spec = *parse_spec(text, "image/steppe.hcl", variables);
    EXPECT_EQ(lock_path(spec), path);
    EXPECT_TRUE(check_lock(spec, *parse_lock(*io::read_path(path, Bytes::mib(1)), path), path).ok()) << path;
  }
  EXPECT_FALSE(parse_spec(text, "image/steppe.hcl", {{"kernel", "newest"}}).ok());
}

TEST(Spec, FirmwareIsWaivedOnlyWithAReason) {
  const auto parses = [](const std::string& line) {
    const std::string rest = "image { version = \"1\" }\nboot { init = \"i\" }\n";
    return parse_spec(rest + "kernel {\npackage = \"k\"\n" + line + "\n}\n", "a.hcl", {}).ok();
  };
  EXPECT_TRUE(parses(R"(without_firmware "no such card" { files = ["qed/*"] })"));
  EXPECT_FALSE(parses(R"(without_firmware " " { files = ["qed/*"] })"));
  EXPECT_FALSE(parses(R"(without_firmware "no such card" {})"));
}

// orderly_reboot() of the kernel knows no other name, and resets the machine where there is none.
TEST(Product, TheKernelFindsItsReboot) {
  const Spec spec = *parse_spec(*io::read_path("image/steppe.hcl", Bytes::mib(1)), "image/steppe.hcl", {});
  const auto found = std::ranges::find(spec.links, "/sbin/reboot", &Link::path);
  ASSERT_NE(found, spec.links.end());
  EXPECT_EQ(found->target, "../proc/1/exe");
}

TEST(Classes, HaveNamesAndPatterns) {
  for (const ModuleClass& one : module_classes()) {
    EXPECT_EQ(find_module_class(one.name), &one) << "two classes are named " << one.name;
    EXPECT_FALSE(one.patterns.empty());
  }
  EXPECT_EQ(find_module_class("none"), nullptr);
}

}  // namespace
}  // namespace steppe::spec
