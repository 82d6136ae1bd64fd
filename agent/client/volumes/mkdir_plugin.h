#pragma once

#include <string>

#include "agent/schema/volumes.pb.h"
#include "init/io/loop.h"
#include "init/io/wait.h"
#include "init/sys/kernel/beneath.h"

// The built-in plugin of dynamic host volumes.
//
//   without a capacity   DIR/ID is the volume
//   with one             DIR/ID.img is an ext4 of that size, with all its blocks reserved. It is mounted at DIR/ID, and the
//                        volume is DIR/ID/data: a path that does not exist while nothing is mounted, and has no lost+found
namespace steppe::client {

// (blocks) Makes and opens a directory for volumes. kUnsupported if it is in memory.
Result<kernel::Beneath> open_on_disk(const std::string& directory);

// Makes the volume, or changes it to what `volume` asks for now, and fills its path and capacity. May be repeated.
io::Task<Result<>> mkdir_create(io::Loop& loop, std::string directory, schema::HostVolume& volume,
                                std::stop_token stop);
// (blocks) Mounts it again. Makes nothing: a volume that has vanished is not replaced by an empty one.
Result<> mkdir_restore(const std::string& directory, const schema::HostVolume& volume);
// (blocks) Fine when nothing is there.
Result<> mkdir_delete(const std::string& directory, const std::string& id);
// Whether the volume goes to the user of the first task that writes to it.
bool mkdir_lets_adopt(const schema::HostVolume& volume);

}  // namespace steppe::client
