#pragma once

#include <string>

namespace google::protobuf {
class Message;
}

namespace steppe::model {

// Equal in every set field; lists in order, maps in any. Both of one type.
bool same(const google::protobuf::Message& a, const google::protobuf::Message& b);
// Returns bytes that are equal for messages that are the same().
std::string encoded(const google::protobuf::Message& message);

}  // namespace steppe::model
