#pragma once

#include <string>
#include <vector>

namespace steppe::node {

// steppe-node user-data DEVICE: prints the file user-data at the root of the file system there (init/machine/nocloud), which it reads itself,
// without mounting it, when it may do nothing else any more. 0; 3 when there is no such file; 1 with what is wrong; 2 for other words.
int user_data_command(const std::vector<std::string>& words);
// `steppe-node network-config DEVICE`: the same for that file, which is printed as a machine's configuration.
int network_config_command(const std::vector<std::string>& words);

}  // namespace steppe::node
