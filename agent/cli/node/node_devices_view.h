#pragma once

#include <string>

namespace steppe::schema {
class HostStats;
class Node;
}  // namespace steppe::schema

namespace steppe::cli {

// The tables of `node status` about devices. Empty: the node has none.
std::string device_table(const schema::Node& node, const schema::HostStats& stats);
std::string device_attribute_tables(const schema::Node& node);

}  // namespace steppe::cli
