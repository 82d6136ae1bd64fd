#include "drivers/devices/device_grant.h"

#include <fcntl.h>

#include <algorithm>
#include <array>
#include <format>

#include "drivers/api/cuda_requirements.h"
#include "drivers/devices/cdi_spec.h"
#include "drivers/isolate/account.h"
#include "init/base/text.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::devices {
namespace {

using Chosen = std::vector<const Offer*>;

Chosen offers_by_id(const std::vector<Offer>& offers, const std::vector<std::string>& ids) {
  Chosen out;
  for (const Offer& offer : offers) {
    if (std::ranges::contains(ids, offer.device.id)) out.push_back(&offer);
  }
  return out;
}

std::string nvidia_ids(const Chosen& chosen) {
  std::vector<std::string> ids;
  for (const Offer* offer : chosen) {
    if (offer->device.vendor == "nvidia") ids.push_back(offer->device.id);
  }
  return join(ids, ",");
}

// `selection` is "all", or a list of positions, ids and PCI addresses.
Result<Chosen> select_gpus(const std::vector<Offer>& offers, std::string_view vendor, std::string_view selection) {
  Chosen cards, out;
  for (const Offer& offer : offers) {
    if (offer.device.type == "gpu" && offer.device.vendor == vendor) cards.push_back(&offer);
  }
  if (cards.empty()) return {Code::kNotFound, std::format("this node has no {} GPU", vendor)};
  for (const std::string_view word : split(selection, ',')) {
    const size_t before = out.size();
    for (size_t i = 0; i < cards.size(); ++i) {
      const drivers::Device& card = cards[i]->device;
      const bool named = trim(word) == card.id || trim(word) == card.address || trim(word) == std::to_string(i);
      if (named || (word == "all" && card.fault.empty())) out.push_back(cards[i]);
    }
    if (out.size() > before) continue;
    if (word == "all")
      return {Code::kUnavailable, std::format("no {} GPU is healthy: {}", vendor, cards[0]->device.fault)};
    return {Code::kInvalid,
            std::format("this node has no GPU \"{}\": expected all, an id, or 0 to {}", word, cards.size() - 1)};
  }
  return out;
}

void set_variable(drivers::TaskConfig& task, const std::string& entry) {
  const std::string key = entry.substr(0, entry.find('=') + 1);
  std::erase_if(task.env, [&](const std::string& known) { return known.starts_with(key); });
  task.env.push_back(entry);
}

// Returns the job's value, or else that of the image or the host.
std::string variable_of(const drivers::TaskConfig& task, std::string_view name, std::string_view fallback) {
  const std::string key = std::format("{}=", name);
  std::string value(fallback);
  for (const auto* list : {task.container ? &task.container->process.env : &task.host_env, &task.env}) {
    for (const std::string& entry : *list) {
      if (entry.starts_with(key)) value = entry.substr(key.size());
    }
  }
  return value;
}

// Appends to a list of paths.
void extend_variable(drivers::TaskConfig& task, std::string_view name, std::string_view fallback,
                     std::string_view addition) {
  std::string value = variable_of(task, name, fallback);
  if (!std::ranges::contains(split(value, ':'), addition))
    value += std::format("{}{}", value.empty() ? "" : ":", addition);
  set_variable(task, std::format("{}={}", name, value));
}

class Grant {
 public:
  Grant(const drivers::DeviceOptions& options, const std::vector<Offer>& offers, drivers::TaskConfig& task)
      : options_(options), offers_(offers), task_(task) {}

  Result<> run(const drivers::DeviceRequest& request) {
    reserved_ = chosen_ = offers_by_id(offers_, request.reserved);
    if (chosen_.size() < request.reserved.size()) return {Code::kUnavailable, "a device of the task is gone"};
    const std::string visible = request.nvidia_visible.value_or("");
    if (!visible.empty() && visible != "void" && visible != "none")
      STEPPE_TRY_VOID(choose_gpus("nvidia", visible).wrap("NVIDIA_VISIBLE_DEVICES"));
    for (const std::string& name : request.cdi_names) STEPPE_TRY_VOID(choose_by_cdi_name(name).wrap("device " + name));
    std::map<std::string, int> of_name;
    for (const Offer* offer : chosen_) {
      const drivers::Device& device = offer->device;
      if (!device.fault.empty()) return {Code::kUnavailable, std::format("device {}: {}", device.id, device.fault)};
      for (const std::string& node : offer->nodes) add_node({node, node});
      if (device.type == "gpu") continue;
      const int earlier = of_name[device.name]++;
      add_node({offer->nodes.at(0), "/dev/" + device.name + (earlier == 0 ? "" : std::format("-{}", earlier + 1))});
    }
    const auto nvidia = std::ranges::find_if(chosen_, [](const Offer* offer) { return offer->nvidia != nullptr; });
    if (nvidia == chosen_.end()) return {};

    STEPPE_TRY_VOID(add_nvidia_files(*(*nvidia)->nvidia));
    return task_.container ? serve_cuda_image((*nvidia)->device.text_of(cuda::kDriverVersion)) : Result<>();
  }

 private:
  Result<> serve_cuda_image(const std::string& driver) {
    std::vector<std::string> env = task_.container->process.env;
    env.insert(env.end(), task_.env.begin(), task_.env.end());

    bool takes_newer = true;
    for (const Offer* offer : chosen_) {
      if (offer->nvidia == nullptr) continue;

      const cuda::CardAttributes card = [offer](std::string_view name) { return offer->device.text_of(name); };
      if (const std::string unmet = cuda::unmet_requirement(env, card); !unmet.empty())
        return {Code::kInvalid, std::format("GPU {}: {}", offer->device.address, unmet)};
      takes_newer = takes_newer && cuda::takes_newer_library(card);
    }
    if (!takes_newer) return {};

    set_variable(task_, std::format("{}={}", cuda::kCompatibilityVariable, driver));
    set_variable(task_, std::format("LD_LIBRARY_PATH={}:{}", cuda::kCompatibilityLink,
                                    variable_of(task_, "LD_LIBRARY_PATH", "")));
    return {};
  }

  // A task that has reserved cards of this maker gets those, whatever else it names.
  Result<> choose_gpus(std::string_view vendor, std::string_view selection) {
    if (std::ranges::any_of(reserved_, [&](const Offer* offer) { return offer->device.vendor == vendor; })) return {};
    STEPPE_TRY(const Chosen cards, select_gpus(offers_, vendor, selection));
    if (options_.reserved_only)
      return {Code::kDenied,
              "this node gives GPUs only to tasks with a device block in their resources (reserved_only)"};
    for (const Offer* card : cards) {
      if (!std::ranges::contains(chosen_, card)) chosen_.push_back(card);
    }
    return {};
  }

  // The GPUs that the node knows need no file, and NVIDIA's files need hooks.
  Result<> choose_by_cdi_name(const std::string& name) {
    for (const std::string_view vendor : std::array<std::string_view, 3>{"nvidia", "amd", "intel"}) {
      const std::string kind = std::format("{}.com/gpu=", vendor);
      if (!name.starts_with(kind)) continue;
      Result<> chosen = choose_gpus(vendor, name.substr(kind.size()));
      if (chosen.ok() || chosen.error().code() != Code::kNotFound) return chosen;
    }
    if (options_.reserved_only)
      return {Code::kDenied, "this node gives tasks no devices from CDI files (reserved_only)"};
    std::vector<std::string> directories = options_.cdi_dirs;
    for (std::string& directory : directories) directory.insert(0, options_.host_root);
    STEPPE_TRY(const CdiEdits edits, find_cdi_device(directories, name));
    for (const std::string& entry : edits.env) set_variable(task_, entry);
    for (const drivers::DeviceNode& node : edits.nodes) add_node(node);
    for (const CdiEdits::Mount& mount : edits.mounts)
      STEPPE_TRY_VOID(add_mount({options_.host_root + mount.host_path, mount.task_path, mount.read_only}));
    return {};
  }

  void add_node(drivers::DeviceNode node) {
    if (std::ranges::contains(task_.devices, node.task_path, &drivers::DeviceNode::task_path)) return;
    node.host_path.insert(0, options_.host_root);
    task_.devices.push_back(std::move(node));
  }

  Result<> add_mount(const CdiEdits::Mount& mount) {
    if (std::ranges::contains(task_.mounts, mount.task_path, &drivers::Mount::destination)) return {};
    STEPPE_TRY(kernel::Fd source, kernel::open_host(mount.host_path, O_PATH));
    task_.mounts.push_back({std::move(source), mount.task_path, mount.read_only});
    return {};
  }

  // CUDA's images look in /usr/local/nvidia. An exec task's /usr is the host's, where no mount point can be made.
  Result<> add_nvidia_files(const NvidiaFiles& files) {
    const std::string home = task_.container ? "/usr/local/nvidia" : "/nvidia";
    for (const auto& [name, path] : files.for_tasks)
      STEPPE_TRY_VOID(add_mount({path, std::format("{}/{}", home, name), true}));
    set_variable(task_, "NVIDIA_VISIBLE_DEVICES=" + nvidia_ids(chosen_));
    extend_variable(task_, "LD_LIBRARY_PATH", "", home + "/lib64");
    extend_variable(task_, "PATH", isolate::kUsualPath, home + "/bin");

    const std::string opencl = "lib64/libnvidia-opencl.so.1", vulkan = "vulkan/nvidia_icd.json";
    if (files.for_tasks.contains(opencl)) extend_variable(task_, "OCL_ICD_FILENAMES", "", home + "/" + opencl);
    if (task_.container) return {};  // it gets ICD files (drivers/oci/gpu_libraries.h)

    const auto names_vendors = [](const std::string& entry) { return entry.starts_with("OCL_ICD_VENDORS="); };
    if (files.for_tasks.contains(opencl) && std::ranges::none_of(task_.env, names_vendors))
      set_variable(task_, std::format("OCL_ICD_VENDORS={}/{}", home, opencl));
    if (files.for_tasks.contains(vulkan)) extend_variable(task_, "VK_DRIVER_FILES", "", home + "/" + vulkan);
    return {};
  }

  const drivers::DeviceOptions& options_;
  const std::vector<Offer>& offers_;
  drivers::TaskConfig& task_;
  Chosen reserved_, chosen_;
};

}  // namespace

std::map<std::string, std::string> device_variables(const std::vector<Offer>& offers,
                                                    const std::vector<std::string>& ids, drivers::Isolation isolation) {
  const Chosen chosen = offers_by_id(offers, ids);
  std::map<std::string, std::string> out;
  std::vector<std::string> rocm, nodes;
  for (const Offer* offer : chosen) {
    if (!offer->rocm_id.empty()) rocm.push_back(offer->rocm_id);
    for (const std::string& node : offer->nodes) {
      if (!std::ranges::contains(nodes, node)) nodes.push_back(node);
    }
  }
  if (!nodes.empty()) out["STEPPE_DEVICE_NODES"] = join(nodes, " ");
  const std::string nvidia = nvidia_ids(chosen);
  if (!nvidia.empty()) out["NVIDIA_VISIBLE_DEVICES"] = nvidia;
  // An isolated task can open no other card, so it needs no list.
  if (isolation != drivers::Isolation::kNone) return out;
  if (!nvidia.empty()) out["CUDA_VISIBLE_DEVICES"] = nvidia;
  if (!rocm.empty()) out["ROCR_VISIBLE_DEVICES"] = join(rocm, ",");
  return out;
}

Result<> grant_devices(const drivers::DeviceOptions& options, const std::vector<Offer>& offers,
                       const drivers::DeviceRequest& request, drivers::TaskConfig& task) {
  return Grant(options, offers, task).run(request);
}

}  // namespace steppe::devices
