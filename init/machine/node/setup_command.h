#pragma once

namespace steppe::node {

// steppe-node setup
//
// What the set-up page needs privileges for. The process that serves the page has given up its own, and writes one request
// a line to standard input. Each is answered by one line of JSON, with "Error" if it failed.
//
//   hardware                            its name, disks, network cards, extensions, and whether it can encrypt
//   install DISK [-wipe] [-encrypt]     as `steppe-node install /dev/DISK`
//   reboot
//
// An installation prints a line "step TEXT" before each of its steps. The command ends with its input.
int setup_command();

}  // namespace steppe::node
