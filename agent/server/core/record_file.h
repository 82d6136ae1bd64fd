#pragma once

#include <string>

#include "init/io/disk.h"

namespace google::protobuf {
class Message;
}

// One message in a small file beside a server's log, in a frame with version and checksum.
namespace steppe::server {

// False: there is no such file. kCorrupt: it is damaged. kUnsupported: a newer program wrote it.
io::Task<Result<bool>> read_record(io::Directory& directory, std::string name, google::protobuf::Message& into);
// The old content or the new one after a crash. One call at a time for each name.
io::Task<Result<>> write_record(io::Directory& directory, std::string name, const google::protobuf::Message& message);

}  // namespace steppe::server
