#pragma once

#include <string>

#include "init/archive/entries.h"
#include "init/sys/kernel/beneath.h"

// Writes the pax archives that archive::read_tar() reads: a header, the content and padding for each entry, and then the
// end. The bytes must not change between releases, because nodes compare the digests of their archives.
namespace steppe::copy {

// Names and links may have any length. Device numbers are not written.
std::string tar_header(const archive::TarEntry& entry);
// The header of a sparse file in GNU's pax format 1.0. `entry` has the size of the map and the stored ranges together.
std::string sparse_tar_header(archive::TarEntry entry, uint64_t size_with_holes);
// Returns the zeros that follow content of this size.
std::string tar_padding(uint64_t size);
std::string tar_end();

// Returns the entry of a file, directory, symbolic link or FIFO, without its link and extended attributes.
archive::TarEntry tar_entry(std::string name, const kernel::FileInfo& info);

}  // namespace steppe::copy
