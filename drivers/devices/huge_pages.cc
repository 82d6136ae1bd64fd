#include "drivers/devices/huge_pages.h"

#include <fcntl.h>

#include <format>

#include "drivers/devices/sysfs.h"
#include "init/base/text.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::devices {
namespace {

Result<> ask_for_pages(const std::string& path, int64_t count) {
  STEPPE_TRY(const kernel::Fd file, kernel::open_host(path, O_WRONLY | O_TRUNC));
  return kernel::write_all(file, path, as_bytes(std::format("{}\n", count)));
}

}  // namespace

HugePages reserve_huge_pages(const drivers::DeviceOptions& options) {
  HugePages out;
  const auto reserve = [&](std::string_view size, int64_t page_mib, int64_t wanted) {
    if (wanted == 0) return;
    const std::string path =
        std::format("{}/sys/kernel/mm/hugepages/hugepages-{}kB/nr_hugepages", options.host_root, page_mib * 1024);
    const Result<> asked = ask_for_pages(path, wanted);
    const int64_t pages = parse_int(attribute_at(path)).value_or(0);
    out.attributes[std::format("memory.hugepages.{}", size)] = std::to_string(pages);
    out.mib += pages * page_mib;
    if (pages >= wanted) return;
    out.problems.push_back(std::format("huge_pages_{} = {}, and the kernel has reserved {}: {}", size, wanted, pages,
                                       asked.ok() ? "too little contiguous memory is free" : asked.error().message()));
  };
  reserve("1g", 1024, options.huge_pages_1g);  // first, while memory is least fragmented
  reserve("2m", 2, options.huge_pages_2m);
  return out;
}

}  // namespace steppe::devices
