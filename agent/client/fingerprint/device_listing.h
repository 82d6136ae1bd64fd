#pragma once

namespace steppe::schema {
class Node;
}

namespace steppe::client {

// Sets model::kDeviceFilesAttribute, and returns whether it has changed. Blocks.
bool note_device_files(schema::Node& node);

}  // namespace steppe::client
