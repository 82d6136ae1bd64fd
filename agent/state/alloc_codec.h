#pragma once

#include <optional>
#include <string>

#include "agent/schema/alloc.pb.h"
#include "agent/state/rows.h"
#include "agent/state/encoding/wire_out.h"
#include "init/base/result.h"

// Between an alloc as a message and its rows. For the parts of state/ only.
namespace steppe::state {

using CutBuffers = std::array<WireOut, 3>;  // memory that cut_alloc() uses again for the next alloc

// An alloc being changed: the fields that may change, decoded.
struct AllocDraft {
  Placement* placement = nullptr;  // borrowed
  schema::Allocation fields;       // only what the row's tail holds
  DesiredStatus desired = DesiredStatus::kRun;
  ClientStatus client = ClientStatus::kPending;
  uint64_t modify_index = 0;
  uint64_t alloc_modify_index = 0;
  int64_t modify_time = 0;
  std::string task_states;  // encoded, where `fields` has none
};

AllocDraft draft_of(const AllocRow& row);
// With the task states of `report`. They are most of a row, so the old ones are not decoded and the new ones not copied.
AllocDraft draft_with_tasks_of(const AllocRow& row, const schema::Allocation& report);

// The row of a draft, with its digest; it holds a reference to the placement.
AllocRow* seal(const AllocDraft& draft);

// Checks ids and statuses of an alloc that comes whole (not its job). kInvalid names the field.
Result<> check_alloc(const schema::Allocation& alloc);

// The placement of an alloc that check_alloc() accepted; it holds a reference to `spec`. `dynamic_ports` is the node's
// range, both ends included. The node scores are moved out of `alloc`.
struct PortRange {
  int64_t low = 20000;
  int64_t high = 32000;
};
Placement* make_placement(schema::Allocation& alloc, JobSpec& spec, uint64_t create_index, int64_t create_time,
                          PortRange dynamic_ports);

// The parts of both rows of an alloc, cut from its encoding without building the message.
struct EncodedAlloc {
  Placement* placement = nullptr;  // holds a reference to its spec; without usage, ports and digest
  AllocRow* row = nullptr;         // without placement and digest
};
// `encoded` is encode(decode_alloc(row)). Nested messages are copied unchecked: the caller must compare digests with the
// original's before anything reads the rows. nullopt: it has a form that only the message's parser can judge.
std::optional<EncodedAlloc> cut_alloc(std::string_view encoded, JobSpec& spec, CutBuffers& scratch);

// A placement's encoded fields, and its packed scores.
struct StoredParts {
  std::string_view message, scores;
};
StoredParts stored_parts(const Placement& placement);

PortRange dynamic_ports(const schema::Node& node);

// The changing fields of an alloc that comes whole.
void take_changing_fields(const schema::Allocation& from, schema::Allocation& to);

// The whole alloc, without its job.
enum class Scores : uint8_t { kExpanded, kCarried };  // carried_scores.h
schema::Allocation decode_alloc(const AllocRow& row, Scores scores = Scores::kExpanded);
void decode_alloc_into(const AllocRow& row, Scores scores, schema::Allocation& alloc);
schema::AllocatedResources decode_resources(const Placement& placement);
std::string_view previous_allocation(const Placement& placement);  // empty: none
std::string_view task_group(const Placement& placement);
std::string alloc_name(const Placement& placement);

// Field-sorted protobuf encoding: equal messages give equal bytes.
std::string encode(const google::protobuf::MessageLite& message);
// Decodes what encode() made. Bytes that do not parse are damaged memory: an assertion.
template <class Message>
Message decode(std::string_view bytes) {
  Message message;
  STEPPE_ASSERT(message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())));
  return message;
}

}  // namespace steppe::state
