#pragma once

#include <vector>

#include "init/sys/health/fault.h"

namespace steppe::schema {
class Node;
}

// A node reports each fault of its hardware as an attribute "unique.hardware.fault.KIND.PART", with the cause as its
// value. Pure.
namespace steppe::model {

// Returns them by kind and part. A kind of a later release is left out.
std::vector<health::Fault> hardware_faults(const schema::Node& node);
// Tells whether the node's state or data partition needs a full repair.
bool has_damaged_partition(const schema::Node& node);

// Replaces what the node says of its hardware.
void describe_hardware_faults(const std::vector<health::Fault>& faults, schema::Node& node);

}  // namespace steppe::model
