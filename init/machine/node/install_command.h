#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace steppe::node {

// Is called before each step of an installation.
using StepListener = void (*)(std::string_view step);

// steppe-node install DISK [-wipe] [-image FILE] [-loader FILE] [-config FILE | -no-config]
//
// Puts an image and a boot loader onto a disk of the machine (init/machine/install/install.h). Without -image: the image that runs, from
// the medium that it was started from, whose ESP is mounted on /efi. The boot loader and steppe.hcl come from there, too, unless said.
// An image and a boot loader that are named must be signed by a key of this machine.
//
// steppe-node install -admitted DIRECTORY installs what network boot has put there on a blank disk, and prints one line of text.
int install_command(const std::vector<std::string>& words, StepListener on_step = nullptr);

// steppe-node reset [-keep-config | -cancel]
//
// Marks state and data, for the next start to make them new (init/machine/install/reset.h).
int reset_command(const std::vector<std::string>& words);

// Both print one JSON object, as `steppe-node slots` does: {"Summary": ..., "Reboot": "firmware"}, or {"Error": {"Code": ..., "Message":
// ...}} with exit code 1; 2 for words that they do not know. Lines for the log go to standard error. Only for the machine's API and its
// console, and for network boot: no configuration leads here.

// steppe-node repair: the next start makes a full repair of state and data. It answers as the others do.
int repair_command();

}  // namespace steppe::node
