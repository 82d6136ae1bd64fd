#pragma once

#include <string>

#include "init/machine/install/install.h"

// Chooses the disk of an installation that nobody watches. Blocks.
namespace steppe::install {

// Returns whether the disk has only zeros in its first and last 4 MiB, and in 255 samples between them. That also finds
// data that has no signature, such as a plain dm-crypt volume.
Result<bool> holds_only_zeros(machine::BlockReader& disk);

// Returns the smallest fixed disk that is blank or holds an installation that was cut off. `pattern` matches its path
// or one of its links. kNotFound says what is wrong with each disk.
Result<std::string> find_blank_disk(storage::Hardware& hardware, Files& files, std::string_view pattern, Bytes least);

}  // namespace steppe::install
