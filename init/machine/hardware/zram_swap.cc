#include "init/machine/hardware/zram_swap.h"

#include <fcntl.h>
#include <sys/swap.h>
#include <unistd.h>

#include <cerrno>
#include <format>

#include "init/base/text.h"
#include "init/machine/hardware/sysfs_values.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"

// Follows the kernel's Documentation/admin-guide/blockdev/zram.rst.
namespace steppe::hardware {
namespace {

constexpr std::string_view kZramNote = "zram-swap";  // the device's number, then a line with the zram_id()
constexpr int kSwapPriority = 100;

Result<> remove_zram(const std::string& root, const std::string& number) {
  // EINVAL: it is not in use as swap.
  if (::swapoff(std::format("{}dev/zram{}", root, number).c_str()) != 0 && errno != EINVAL && errno != ENOENT)
    return Error::from_errno(errno, "take the former device out of use");
  (void)write_sysfs(root + "sys/class/zram-control/hot_remove", number);
  return {};
}

Result<> start_zram(const std::string& root, const std::string& number, const machine::ZramSettings& zram) {
  const auto page = static_cast<size_t>(::sysconf(_SC_PAGESIZE));
  const uint64_t memory = static_cast<uint64_t>(::sysconf(_SC_PHYS_PAGES)) * page;
  const Bytes size{(zram.bytes != 0 ? zram.bytes : memory / 100 * zram.percent) / page * page};

  const std::string settings = std::format("{}sys/block/zram{}/", root, number);
  if (!zram.algorithm.empty() && !write_sysfs(settings + "comp_algorithm", zram.algorithm).ok()) {
    return {Code::kInvalid, std::format("the kernel refuses the algorithm \"{}\"; it has {}", zram.algorithm,
                                        trim(kernel::read_host_file(settings + "comp_algorithm").value_or("")))};
  }
  STEPPE_TRY_VOID(write_sysfs(settings + "disksize", std::to_string(size.count)));

  const std::string device = std::format("{}dev/zram{}", root, number);
  {
    STEPPE_TRY(const kernel::Fd file, kernel::open_host(device, O_WRONLY | O_SYNC));
    STEPPE_TRY_VOID(kernel::write_all(file, device, as_bytes(swap_header(size, page))));
  }
  if (::swapon(device.c_str(), SWAP_FLAG_PREFER | kSwapPriority | SWAP_FLAG_DISCARD) != 0)
    return Error::from_errno(errno, "swap to " + device);
  return {};
}

Result<> replace_zram(const std::string& root, const std::optional<machine::ZramSettings>& wanted) {
  STEPPE_TRY(const kernel::Beneath run, kernel::Beneath::at(root + "run/steppe"));
  if (const Result<std::string> note = run.read(kZramNote, Bytes::kib(1)); note.ok()) {
    const std::vector<std::string_view> lines = split(*note, '\n');
    if (wanted && lines.back() == zram_id(*wanted)) return {};
    STEPPE_TRY_VOID(remove_zram(root, std::string(lines.front())));
    STEPPE_TRY_VOID(run.remove_tree(kZramNote));
  }
  if (!wanted) return {};

  // Each read adds a device, and none reaches an end of file.
  STEPPE_TRY(const kernel::Fd control, kernel::open_host(root + "sys/class/zram-control/hot_add", O_RDONLY));
  char text[16] = {};
  if (::read(control.get(), text, sizeof text - 1) <= 0) return Error::from_errno(errno, "add a device");

  const std::string number(trim(text));
  if (Result<> started = start_zram(root, number, *wanted); !started.ok()) {
    (void)remove_zram(root, number);
    return started;
  }
  return run.write(kZramNote, as_bytes(std::format("{}\n{}", number, zram_id(*wanted))), 0600);
}

}  // namespace

std::string swap_header(Bytes size, size_t page) {
  constexpr std::string_view kMagic = "SWAPSPACE2";
  std::string header(page, '\0');
  store_le<uint32_t>(header.data() + 1024, 1);  // version
  store_le(header.data() + 1028, static_cast<uint32_t>(size.count / page - 1));  // last page
  return header.replace(page - kMagic.size(), kMagic.size(), kMagic);
}

Findings apply_zram(const std::string& root, const std::optional<machine::ZramSettings>& wanted) {
  const std::string setting = wanted ? zram_id(*wanted) : "";
  if (wanted && ::access((root + "sys/class/zram-control").c_str(), F_OK) != 0) {
    return {{Finding::Cause::kNoDevice, setting,
             "zram: this machine lacks the extension zram; add it to `extensions { use }`"}};
  }

  const Result<> done = replace_zram(root, wanted);
  if (done.ok()) return {};
  return {{Finding::Cause::kRefused, setting, "zram: " + done.error().message()}};
}

}  // namespace steppe::hardware
