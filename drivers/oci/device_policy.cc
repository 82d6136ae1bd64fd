#include "drivers/oci/device_policy.h"

#include <fcntl.h>
#include <linux/bpf.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <format>

#include "init/sys/kernel/host_file.h"

namespace steppe::oci {
namespace {

constexpr const char* kV1Root = "/sys/fs/cgroup/devices";

// The program gets a bpf_cgroup_dev_ctx, and returns 1 to allow (Documentation/admin-guide/cgroup-v2.rst).
std::vector<bpf_insn> compile_rules(const std::vector<DeviceRule>& rules) {
  constexpr uint8_t kResult = BPF_REG_0, kContext = BPF_REG_1, kScratch = BPF_REG_2;
  constexpr int kAccessShift = 16, kTypeMask = 0xffff;
  struct Test {
    int16_t field;
    int32_t mask, value;
  };
  std::vector<bpf_insn> program;
  const auto answer_if = [&](const std::vector<Test>& tests, int32_t answer) {
    for (size_t i = 0; i < tests.size(); ++i) {
      const auto rest = static_cast<int16_t>(3 * (tests.size() - i - 1) + 2);
      program.push_back({BPF_LDX | BPF_MEM | BPF_W, kScratch, kContext, tests[i].field, 0});
      program.push_back({BPF_ALU | BPF_AND | BPF_K, kScratch, 0, 0, tests[i].mask});
      program.push_back({BPF_JMP | BPF_JNE | BPF_K, kScratch, 0, rest, tests[i].value});
    }
    program.push_back({BPF_ALU64 | BPF_MOV | BPF_K, kResult, 0, 0, answer});
    program.push_back({BPF_JMP | BPF_EXIT, 0, 0, 0, 0});
  };

  constexpr int16_t kAccess = offsetof(bpf_cgroup_dev_ctx, access_type);
  answer_if({{kAccess, ~kTypeMask, BPF_DEVCG_ACC_MKNOD << kAccessShift}}, 1);
  for (const DeviceRule& rule : rules) {
    const int withheld = (rule.read ? 0 : BPF_DEVCG_ACC_READ) | (rule.write ? 0 : BPF_DEVCG_ACC_WRITE);
    const int type = rule.type == 'b' ? BPF_DEVCG_DEV_BLOCK : BPF_DEVCG_DEV_CHAR;
    std::vector<Test> tests = {{kAccess, withheld << kAccessShift | kTypeMask, type},
                               {offsetof(bpf_cgroup_dev_ctx, major), -1, rule.major_number}};
    if (rule.minor_number != DeviceRule::kAnyMinor)
      tests.push_back({offsetof(bpf_cgroup_dev_ctx, minor), -1, rule.minor_number});
    answer_if(tests, 1);
  }
  answer_if({}, 0);
  return program;
}

Result<kernel::Fd> load_program(const std::vector<DeviceRule>& rules) {
  const std::vector<bpf_insn> program = compile_rules(rules);
  bpf_attr request;
  std::memset(&request, 0, sizeof request);
  request.prog_type = BPF_PROG_TYPE_CGROUP_DEVICE;
  request.insn_cnt = static_cast<uint32_t>(program.size());
  request.insns = reinterpret_cast<uintptr_t>(program.data());
  request.license = reinterpret_cast<uintptr_t>("");

  // The verifier gives up when a signal is pending.
  for (int tries = 1;; ++tries) {
    kernel::Fd loaded(static_cast<int>(::syscall(SYS_bpf, BPF_PROG_LOAD, &request, sizeof request)));
    if (loaded) return loaded;
    if (errno != EAGAIN || tries == 5) return Error::from_errno(errno, "load the device policy");
  }
}

Result<> attach_program(int program, const kernel::Cgroup& cgroup) {
  STEPPE_TRY(const kernel::Fd directory, kernel::open_host(std::format("/proc/self/fd/{}", cgroup.fd()), O_RDONLY));
  bpf_attr request;
  std::memset(&request, 0, sizeof request);
  request.target_fd = static_cast<uint32_t>(directory.get());
  request.attach_bpf_fd = static_cast<uint32_t>(program);
  request.attach_type = BPF_CGROUP_DEVICE;
  request.attach_flags = BPF_F_ALLOW_MULTI;  // programs of cgroups below can only restrict further

  if (::syscall(SYS_bpf, BPF_PROG_ATTACH, &request, sizeof request) == 0) return {};
  return Error::from_errno(errno, "attach the device policy");
}

// A program of a cgroup above may forbid others.
Result<kernel::Fd> try_default_program(const kernel::Cgroup& parent) {
  STEPPE_TRY(kernel::Fd program, load_program(default_device_rules()));
  const std::string name = std::format("device-test-{}", ::gettid());
  STEPPE_TRY(const kernel::Cgroup trial, parent.make(name));

  const Result<> attached = attach_program(program.get(), trial);
  (void)parent.remove(name);
  STEPPE_TRY_VOID(attached);
  return program;
}

std::string v1_name(std::string_view attempt) { return std::format("steppe-{}", attempt); }

Result<> apply_v1(const std::vector<DeviceRule>& rules, executor::Launch& launch) {
  const std::string name = v1_name(launch.config->id);
  STEPPE_TRY(kernel::Beneath directory, kernel::Beneath::at(kV1Root));
  const kernel::Cgroup root(std::move(directory), "");
  STEPPE_TRY(const kernel::Cgroup cgroup, root.make(name));
  STEPPE_TRY_VOID(cgroup.write("devices.deny", "a"));

  std::vector<std::string> lines = {"c *:* m", "b *:* m"};
  for (const DeviceRule& rule : rules) {
    const std::string number = rule.minor_number == DeviceRule::kAnyMinor ? "*" : std::to_string(rule.minor_number);
    lines.push_back(std::format("{} {}:{} {}{}m", rule.type, rule.major_number, number, rule.read ? "r" : "",
                                rule.write ? "w" : ""));
  }
  for (const std::string& line : lines) {
    // An agent in a container cannot allow what it is denied itself.
    const Result<> allowed = cgroup.write("devices.allow", line);
    if (!allowed.ok() && allowed.error().sys_errno() != EPERM) return allowed.error();
  }

  launch.profile.device_cgroup = std::format("{}/{}", kV1Root, name);
  STEPPE_TRY(kernel::Fd held, kernel::open_host(launch.profile.device_cgroup, O_PATH));
  const uint32_t file = launch.plan.text("cgroup.procs");
  isolate::Step& join = launch.plan.step(isolate::Op::kJoinCgroup, "join the device cgroup");
  join.fd = held.get();
  join.text = file;
  launch.hand_over(std::move(held));
  return {};
}

}  // namespace

const std::vector<DeviceRule>& default_device_rules() {
  static const std::vector<DeviceRule> rules = {{'c', 1, 3}, {'c', 1, 5},    {'c', 1, 7},
                                                {'c', 1, 8}, {'c', 1, 9},    {'c', 5, 0},
                                                {'c', 5, 2}, {'c', 10, 200}, {'c', 136, DeviceRule::kAnyMinor}};
  return rules;
}

// The numbers are those of the kernel's Documentation/admin-guide/devices.txt.
bool gives_host_away(const DeviceRule& device, std::string_view subsystem) {
  constexpr std::string_view kClasses[] = {"tpm", "tpmrm", "nvme",     "nvme-generic", "bsg",
                                           "ubi", "dax",   "mmc_rpmb", "ipmi",         "watchdog"};
  // The watchdog, nvram, the TPM, the image of suspended memory, device mapper, and loop devices' control.
  constexpr int kMiscellaneous[] = {130, 144, 224, 231, 236, 237};
  if (device.type == 'b' || std::ranges::contains(kClasses, subsystem)) return true;

  switch (device.major_number) {
    case 1: return !std::ranges::contains(default_device_rules(), DeviceRule{'c', 1, device.minor_number});
    case 4: return device.minor_number < 64;  // consoles; serial ports follow them
    case 5: return device.minor_number == 1;  // the console
    case 10: return std::ranges::contains(kMiscellaneous, device.minor_number);
    case 7:                 // consoles' screens
    case 21:                // SCSI generic
    case 90:                // flash memory
    case 136:               // the host's terminals
    case 162:               // raw disks
    case 202: return true;  // processor registers
    default: return false;
  }
}

DevicePolicy::DevicePolicy(const executor::Host& host) {
  if (host.cgroup_parent() != nullptr) {
    if (auto program = try_default_program(*host.cgroup_parent()); program.ok()) default_program_ = *std::move(program);
  }
  on_v1_ =
      !host.options().cgroup_parent.empty() && ::access(std::format("{}/devices.deny", kV1Root).c_str(), W_OK) == 0;
}

Result<> DevicePolicy::apply(const std::vector<DeviceRule>& own, executor::Launch& launch) const {
  std::vector<DeviceRule> rules = default_device_rules();
  std::ranges::copy_if(own, std::back_inserter(rules), [](const DeviceRule& rule) { return rule.read || rule.write; });
  if (!default_program_) return apply_v1(rules, launch);

  int program = default_program_.get();
  if (!own.empty()) {
    STEPPE_TRY(kernel::Fd loaded, load_program(rules));
    program = loaded.get();
    launch.keep.push_back(std::move(loaded));
  }
  launch.prepare_cgroup.emplace_back(
      [program](const kernel::Cgroup& cgroup) { return attach_program(program, cgroup); });
  return {};
}

void DevicePolicy::remove(std::string_view attempt) {
  (void)::rmdir(std::format("{}/{}", kV1Root, v1_name(attempt)).c_str());
}

}  // namespace steppe::oci
