#include "agent/state/node_meta.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

#include "agent/schema/node.pb.h"
#include "agent/state/root.h"

namespace steppe::state {
namespace {

// Visits the fields of an encoded message that are text, bytes or messages.
template <class Visit>
void each_delimited_field(std::string_view message, Visit visit) {
  using Wire = google::protobuf::internal::WireFormatLite;
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(message.data()),
                                            static_cast<int>(message.size()));
  for (uint32_t tag = in.ReadTag(); tag != 0; tag = in.ReadTag()) {
    if (Wire::GetTagWireType(tag) != Wire::WIRETYPE_LENGTH_DELIMITED) {
      if (!Wire::SkipField(&in, tag)) return;
      continue;
    }
    int size = 0;
    if (!in.ReadVarintSizeAsInt(&size) || !in.Skip(size)) return;
    visit(Wire::GetTagFieldNumber(tag),
          message.substr(static_cast<size_t>(in.CurrentPosition() - size), static_cast<size_t>(size)));
  }
}

}  // namespace

NodeMeta meta_of(const Snapshot& snapshot, const NodeView& node) {
  NodeMeta meta;
  each_delimited_field(snapshot.root().nodes.at(node.ordinal())->bytes, [&](int field, std::string_view entry) {
    if (field != schema::Node::kMetaFieldNumber) return;
    std::string_view key, value;
    each_delimited_field(entry, [&](int part, std::string_view text) { (part == 1 ? key : value) = text; });
    meta[key] = value;
  });
  return meta;
}

std::string_view trait_text(const Snapshot& snapshot, uint32_t trait) { return snapshot.root().traits.name(trait); }

}  // namespace steppe::state
