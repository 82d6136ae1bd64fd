#pragma once

#include <string>

#include "init/machine/host_config.h"
#include "init/sys/kernel/beneath.h"

// The files that programs expect of a host. The image's /etc has links to them in the run directory.
namespace steppe::host {

// hosts(5): localhost, the machine's own name, and `more`, by name. Pure.
std::string hosts_text(const std::string& host_name, const machine::TextMap& more);

// hosts, hostname and machine-id. The id is a digest of `hardware`, so a machine without a disk keeps it too.
Result<> write_name_files(const kernel::Beneath& run, const std::string& host_name, const machine::TextMap& hosts,
                          std::string_view hardware);

// The `file` blocks, in place of what was there.
Result<> write_config_files(const kernel::Beneath& run, const machine::Files& files);

// The certificates of a PEM bundle as a Java key store (JKS) with the customary password "changeit". Pure.
std::string java_trust_store(std::string_view bundle);

// MiB of `total` that are not offered to tasks: the image's root, which is in memory, the agent, and the kernel's own use.
uint64_t reserved_memory_mib(Bytes total);

}  // namespace steppe::host
