#include "init/machine/node/user_data_command.h"

#include <cstdio>

#include "init/machine/nocloud/network_config.h"
#include "init/machine/nocloud/user_data.h"
#include "init/sys/kernel/block_device.h"
#include "init/sys/kernel/self_confine.h"

namespace steppe::node {
namespace {

class Volume final : public fat::Device {
 public:
  explicit Volume(const kernel::BlockDevice& device) : device_(device) {}
  uint64_t size() const override { return device_.bytes(); }
  Result<> read(uint64_t offset, ByteSpan into) override { return device_.read(offset, into); }
  Result<> write(uint64_t, ByteView) override { return {Code::kDenied, "it is only read"}; }
  Result<> sync() override { return {}; }

 private:
  const kernel::BlockDevice& device_;
};

using Reader = Result<std::string> (*)(fat::Device& volume);

Result<std::string> read(const std::string& path, Reader reader) {
  STEPPE_TRY(const kernel::BlockDevice device, kernel::BlockDevice::open(path, kernel::BlockDevice::Access::kRead));
  STEPPE_TRY_VOID(kernel::confine_self({.max_open_files = 8, .max_cpu_seconds = 10}));
  Volume volume(device);
  return reader(volume);
}

int print_from_volume(const std::vector<std::string>& words, Reader reader) {
  if (words.size() != 1 || !words[0].starts_with('/')) {
    std::fprintf(stderr, "steppe-node: user-data: expected a device, such as /dev/sr0\n");
    return 2;
  }
  const Result<std::string> text = read(words[0], reader);
  if (!text.ok()) std::fprintf(stderr, "%s\n", text.error().message().c_str());
  if (!text.ok()) return text.error().code() == Code::kNotFound ? 3 : 1;
  return std::fwrite(text->data(), 1, text->size(), stdout) == text->size() && std::fflush(stdout) == 0 ? 0 : 1;
}

}  // namespace

int user_data_command(const std::vector<std::string>& words) {
  return print_from_volume(words, [](fat::Device& volume) { return nocloud::read_user_data(volume); });
}

int network_config_command(const std::vector<std::string>& words) {
  return print_from_volume(words, [](fat::Device& volume) -> Result<std::string> {
    STEPPE_TRY(const std::string yaml, nocloud::read_volume_file(volume, "network-config"));
    return nocloud::translate_network_config(yaml);
  });
}

}  // namespace steppe::node
