#include "agent/state/alloc_codec.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>

#include <algorithm>
#include <array>
#include <format>

#include "agent/model/alloc_status.h"
#include "agent/model/fit.h"
#include "agent/schema/node.pb.h"
#include "agent/state/encoding/carried_scores.h"
#include "agent/state/encoding/score_pack.h"
#include "agent/state/encoding/wire_fields.h"

namespace steppe::state {
namespace {

constexpr int64_t kMaxAmount = int64_t{1} << 30;  // MHz or MB that one alloc may ask: a petabyte of memory

int32_t amount(int64_t value) { return static_cast<int32_t>(std::clamp<int64_t>(value, 0, kMaxAmount)); }

Usage usage_of(const schema::AllocatedResources& resources) {
  model::FlatResources flat = model::alloc_resources(resources);
  return {amount(flat.cpu_shares), amount(flat.memory_mb), amount(flat.memory_max_mb), amount(flat.disk_mb),
          static_cast<int32_t>(flat.cores.size())};
}

uint16_t ports_in_range(const schema::AllocatedResources& resources, PortRange range) {
  auto inside = [&](int64_t port) { return port >= range.low && port <= range.high; };
  size_t count = 0;
  for (const auto& port : resources.shared().ports()) count += inside(port.value()) ? 1 : 0;
  for (const auto& [name, task] : resources.tasks()) {
    for (const auto& network : task.networks()) {
      for (const auto& port : network.dynamic_ports()) count += inside(port.value()) ? 1 : 0;
      for (const auto& port : network.reserved_ports()) count += inside(port.value()) ? 1 : 0;
    }
  }
  return static_cast<uint16_t>(std::min<size_t>(count, 0xffff));
}

uint8_t flags_of(const schema::AllocDeploymentStatus& status, const schema::DesiredTransition& transition) {
  uint8_t flags = 0;
  if (status.has_healthy()) flags |= AllocRow::kHealthKnown | (status.healthy() ? AllocRow::kHealthy : 0);
  if (status.canary()) flags |= AllocRow::kCanary;
  if (transition.migrate()) flags |= AllocRow::kMigrate;
  if (transition.reschedule()) flags |= AllocRow::kReschedule;
  if (transition.force_reschedule()) flags |= AllocRow::kForceReschedule;
  if (transition.no_shutdown_delay()) flags |= AllocRow::kNoShutdownDelay;
  return flags;
}

Result<> check_id(std::string_view field, std::string_view text, bool required) {
  if (text.empty() && !required) return {};
  Result<Uuid> id = Uuid::parse(text);
  if (!id.ok()) return std::move(id).error().wrap(std::format("alloc {}", field));
  return {};
}

// Tail of a placement: sizes of the group name and of the message (u32 each), the group name where the job does not
// have it, the message, the packed scores.
constexpr size_t kSizes = 8;

// Where the job does not give them, the tail has the group's name and the alloc's.
struct Naming {
  uint16_t group = Placement::kNoGroup;
  uint32_t index = Placement::kNoIndex;
};

Naming naming_of(const JobSpec& spec, std::string_view group, std::string_view name) {
  Naming out;
  const auto name_at = [&](uint32_t at) { return std::string_view(spec.groups[at]); };
  const auto found = std::ranges::lower_bound(spec.groups_by_name, group, {}, name_at);
  if (found == spec.groups_by_name.end() || name_at(*found) != group || *found >= Placement::kNoGroup) return out;
  out.group = static_cast<uint16_t>(*found);
  const std::optional<uint64_t> number = model::alloc_index(name);
  if (number.has_value() && *number < Placement::kNoIndex && model::alloc_name(spec.id, group, *number) == name) {
    out.index = static_cast<uint32_t>(*number);
  }
  return out;
}

Placement* new_placement(JobSpec& spec, Naming naming, std::string_view group, std::string_view message,
                         std::string_view scores) {
  if (naming.group != Placement::kNoGroup) group = {};
  std::string tail(kSizes, '\0');
  tail.reserve(kSizes + group.size() + message.size() + scores.size());
  store_le(tail.data(), static_cast<uint32_t>(group.size()));
  store_le(tail.data() + 4, static_cast<uint32_t>(message.size()));
  Placement* placement = Placement::make(tail.append(group).append(message).append(scores));
  placement->spec = Reclaimer::retain(&spec);
  placement->group = naming.group;
  placement->name_index = naming.index;
  return placement;
}

std::string_view message_of(std::string_view tail) {
  return tail.substr(kSizes + load_le<uint32_t>(tail.data()), load_le<uint32_t>(tail.data() + 4));
}

// An encoded alloc, sorted into what its rows hold. encode() writes fields by number, so a part of the fields is the
// encoding of a message with only these.
struct AllocParts {
  using Alloc = schema::Allocation;

  std::array<WireField, Alloc::kModifyTimeFieldNumber + 1> single{};  // by number
  WireOut &fixed, &changing, &scores;

  bool take(const WireField& field) {
    switch (field.number) {
      case Alloc::kMetricsFieldNumber: return take_metrics(field);
      case Alloc::kNodeNameFieldNumber:
      case Alloc::kAllocatedResourcesFieldNumber:
      case Alloc::kPreviousAllocationFieldNumber:
      case Alloc::kPreemptedAllocationsFieldNumber: fixed.raw(field.whole); return true;
      case Alloc::kDesiredDescriptionFieldNumber:
      case Alloc::kDesiredTransitionFieldNumber:
      case Alloc::kClientDescriptionFieldNumber:
      case Alloc::kTaskStatesFieldNumber:
      case Alloc::kAllocStatesFieldNumber:
      case Alloc::kNextAllocationFieldNumber:
      case Alloc::kDeploymentStatusFieldNumber:
      case Alloc::kRescheduleTrackerFieldNumber:
      case Alloc::kNetworkStatusFieldNumber:
      case Alloc::kFollowupEvalIdFieldNumber:
      case Alloc::kPreemptedByAllocationFieldNumber: changing.raw(field.whole); break;
      case Alloc::kUpdateOrderFieldNumber:
      case Alloc::kUpdateReportFieldNumber:
      case Alloc::kStopCauseFieldNumber: changing.raw(field.whole); return true;
      default: break;
    }
    if (field.number >= std::ssize(single)) return false;
    single[field.number] = field;
    return true;
  }

  bool take_metrics(const WireField& metrics) {
    const size_t begun = fixed.begin(metrics.number);
    size_t nodes = 0;
    scores.clear();
    scores.extend(1);
    WireFields fields(metrics.content);
    for (WireField field; fields.next(field);) {
      if (field.number != schema::AllocMetric::kScoreMetaDataFieldNumber) fixed.raw(field.whole);
      else if (++nodes > UINT8_MAX || !pack_encoded_scores(field.content, scores)) return false;
    }
    *scores.at(0) = static_cast<char>(nodes);
    if (nodes == 0) scores.clear();
    fixed.end(begun);
    return fields.done();
  }

  template <class Message>
  bool parse(int number, Message& into) const {
    const std::string_view bytes = single[number].content;
    return bytes.empty() || into.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
  }
};

// Where the task states of an alloc that encode() wrote are, or belong: offset and size.
std::pair<size_t, size_t> task_states_in(std::string_view encoded) {
  constexpr int kNumber = schema::Allocation::kTaskStatesFieldNumber;
  constexpr std::string_view kTag = "\xa2\x01";  // unknown fields come last, and may have any number
  size_t begin = 0, size = 0;
  WireFields fields(encoded);
  for (WireField field; fields.next(field);) {
    if (field.whole.starts_with(kTag)) size += field.whole.size();
    else if (size == 0 && field.number < kNumber) begin += field.whole.size();
    else break;
  }
  return {begin, size};
}

void unpack_placement(std::string_view tail, Scores scores, schema::Allocation& fixed) {
  auto group_size = load_le<uint32_t>(tail.data());
  auto size = load_le<uint32_t>(tail.data() + 4);
  STEPPE_ASSERT(fixed.ParseFromArray(tail.data() + kSizes + group_size, static_cast<int>(size)));
  tail.remove_prefix(kSizes + group_size + size);
  if (tail.empty()) return;

  if (scores == Scores::kCarried) carry_scores(tail, *fixed.mutable_metrics());
  else STEPPE_ASSERT(unpack_scores(tail, *fixed.mutable_metrics()));
}

}  // namespace

std::string encode(const google::protobuf::MessageLite& message) {
  std::string bytes(message.ByteSizeLong(), '\0');
  auto* begin = reinterpret_cast<uint8_t*>(bytes.data());
  google::protobuf::io::ArrayOutputStream stream(begin, static_cast<int>(bytes.size()));
  if (!bytes.empty()) {
    google::protobuf::io::CodedOutputStream coded(&stream);
    coded.SetSerializationDeterministic(true);
    message.SerializeWithCachedSizes(&coded);
  }
  return bytes;
}

AllocDraft draft_of(const AllocRow& row) {
  return {row.placement,    decode<schema::Allocation>(row.tail()),
          row.desired,      row.client,
          row.modify_index, row.alloc_modify_index,
          row.modify_time};
}

AllocDraft draft_with_tasks_of(const AllocRow& row, const schema::Allocation& report) {
  std::string others(row.tail());
  const auto [old_begin, old_size] = task_states_in(others);
  others.erase(old_begin, old_size);

  std::string tasks = encode(report);
  const auto [begin, size] = task_states_in(tasks);
  tasks.erase(0, begin).resize(size);
  return {row.placement, decode<schema::Allocation>(others), row.desired, row.client, row.modify_index, row.alloc_modify_index, row.modify_time, std::move(tasks)};
}

AllocRow* seal(const AllocDraft& draft) {
  std::string tail = encode(draft.fields);
  if (!draft.task_states.empty()) tail.insert(task_states_in(tail).first, draft.task_states);
  AllocRow* row = AllocRow::make(tail);
  row->placement = Reclaimer::retain(draft.placement);
  row->modify_index = draft.modify_index;
  row->alloc_modify_index = draft.alloc_modify_index;
  row->modify_time = draft.modify_time;
  row->desired = draft.desired;
  row->client = draft.client;
  row->flags = flags_of(draft.fields.deployment_status(), draft.fields.desired_transition());
  row->digest = row->compute_digest();
  return row;
}

Result<> check_alloc(const schema::Allocation& alloc) {
  STEPPE_TRY_VOID(check_id("ID", alloc.id(), true));
  STEPPE_TRY_VOID(check_id("NodeID", alloc.node_id(), true));
  STEPPE_TRY_VOID(check_id("EvalID", alloc.eval_id(), true));
  STEPPE_TRY_VOID(check_id("DeploymentID", alloc.deployment_id(), false));
  STEPPE_TRY_VOID(check_id("PreviousAllocation", alloc.previous_allocation(), false));
  if (!alloc.desired_status().empty()) STEPPE_TRY_VOID(parse_desired_status(alloc.desired_status()));
  if (!alloc.client_status().empty()) STEPPE_TRY_VOID(parse_client_status(alloc.client_status()));
  return {};
}

Placement* make_placement(schema::Allocation& alloc, JobSpec& spec, uint64_t create_index, int64_t create_time,
                          PortRange dynamic_ports) {
  const Naming naming = naming_of(spec, alloc.task_group(), alloc.name());
  std::string scores = alloc.has_metrics() ? take_carried_scores(*alloc.mutable_metrics()) : std::string();
  if (scores.empty() && alloc.has_metrics()) scores = pack_scores(*alloc.mutable_metrics());
  schema::Allocation fixed;
  if (naming.index == Placement::kNoIndex) fixed.set_name(alloc.name());
  fixed.set_node_name(alloc.node_name());
  // Borrowed for the encoding: copies of their maps would cost more than all else here.
  if (alloc.has_allocated_resources()) {
    fixed.unsafe_arena_set_allocated_allocated_resources(alloc.mutable_allocated_resources());
  }
  if (alloc.has_metrics()) fixed.unsafe_arena_set_allocated_metrics(alloc.mutable_metrics());
  fixed.set_previous_allocation(alloc.previous_allocation());
  *fixed.mutable_preempted_allocations() = alloc.preempted_allocations();
  Placement* placement = new_placement(spec, naming, alloc.task_group(), encode(fixed), scores);
  fixed.unsafe_arena_release_allocated_resources();
  fixed.unsafe_arena_release_metrics();

  placement->id = AllocId(*Uuid::parse(alloc.id()));
  placement->node_id = NodeId(*Uuid::parse(alloc.node_id()));
  placement->eval_id = EvalId(*Uuid::parse(alloc.eval_id()));
  if (!alloc.deployment_id().empty()) placement->deployment_id = DeploymentId(*Uuid::parse(alloc.deployment_id()));
  placement->create_index = create_index;
  placement->create_time = create_time;
  placement->usage = usage_of(alloc.allocated_resources());
  placement->ports = ports_in_range(alloc.allocated_resources(), dynamic_ports);
  placement->digest = placement->compute_digest();
  return placement;
}

std::optional<EncodedAlloc> cut_alloc(std::string_view encoded, JobSpec& spec, CutBuffers& scratch) {
  using Alloc = schema::Allocation;
  for (WireOut& buffer : scratch) buffer.clear();
  AllocParts parts{.fixed = scratch[0], .changing = scratch[1], .scores = scratch[2]};
  WireFields fields(encoded);
  for (WireField field; fields.next(field);) {
    if (!parts.take(field)) return std::nullopt;
  }
  const auto text_of = [&](int number) { return parts.single[number].content; };
  const auto value_of = [&](int number) { return parts.single[number].value; };
  const Result<Uuid> id = Uuid::parse(text_of(Alloc::kIdFieldNumber));
  const Result<Uuid> node = Uuid::parse(text_of(Alloc::kNodeIdFieldNumber));
  const Result<Uuid> eval = Uuid::parse(text_of(Alloc::kEvalIdFieldNumber));
  const std::string_view deployment_text = text_of(Alloc::kDeploymentIdFieldNumber);
  const Result<Uuid> deployment = deployment_text.empty() ? Result<Uuid>(Uuid()) : Uuid::parse(deployment_text);
  const Result<DesiredStatus> desired = parse_desired_status(text_of(Alloc::kDesiredStatusFieldNumber));
  const Result<ClientStatus> client = parse_client_status(text_of(Alloc::kClientStatusFieldNumber));
  schema::AllocDeploymentStatus status;
  schema::DesiredTransition transition;
  if (!fields.done() || !id.ok() || !node.ok() || !eval.ok() || !deployment.ok() || !desired.ok() || !client.ok() ||
      !parts.parse(Alloc::kDeploymentStatusFieldNumber, status) ||
      !parts.parse(Alloc::kDesiredTransitionFieldNumber, transition)) {
    return std::nullopt;
  }
  const std::string_view group = text_of(Alloc::kTaskGroupFieldNumber);
  const Naming naming = naming_of(spec, group, text_of(Alloc::kNameFieldNumber));
  std::string named;
  if (naming.index == Placement::kNoIndex) named.append(parts.single[Alloc::kNameFieldNumber].whole).append(parts.fixed.bytes());
  Placement* placement = new_placement(spec, naming, group, named.empty() ? parts.fixed.bytes() : named, parts.scores.bytes());
  placement->id = AllocId(*id);
  placement->node_id = NodeId(*node);
  placement->eval_id = EvalId(*eval);
  placement->deployment_id = DeploymentId(*deployment);
  placement->create_index = value_of(Alloc::kCreateIndexFieldNumber);
  placement->create_time = static_cast<int64_t>(value_of(Alloc::kCreateTimeFieldNumber));
  AllocRow* row = AllocRow::make(parts.changing.bytes());
  row->modify_index = value_of(Alloc::kModifyIndexFieldNumber);
  row->alloc_modify_index = value_of(Alloc::kAllocModifyIndexFieldNumber);
  row->modify_time = static_cast<int64_t>(value_of(Alloc::kModifyTimeFieldNumber));
  row->desired = *desired;
  row->client = *client;
  row->flags = flags_of(status, transition);
  return EncodedAlloc{placement, row};
}

PortRange dynamic_ports(const schema::Node& node) {
  PortRange range;
  const schema::NodeResources& resources = node.node_resources();
  if (resources.min_dynamic_port() > 0) range.low = resources.min_dynamic_port();
  if (resources.max_dynamic_port() > 0) range.high = resources.max_dynamic_port();
  return range;
}

void take_changing_fields(const schema::Allocation& from, schema::Allocation& to) {
  to.set_desired_description(from.desired_description());
  to.set_client_description(from.client_description());
  if (from.has_desired_transition()) *to.mutable_desired_transition() = from.desired_transition();
  *to.mutable_task_states() = from.task_states();
  *to.mutable_alloc_states() = from.alloc_states();
  to.set_next_allocation(from.next_allocation());
  if (from.has_deployment_status()) *to.mutable_deployment_status() = from.deployment_status();
  if (from.has_reschedule_tracker()) *to.mutable_reschedule_tracker() = from.reschedule_tracker();
  if (from.has_network_status()) *to.mutable_network_status() = from.network_status();
  to.set_followup_eval_id(from.followup_eval_id());
  to.set_preempted_by_allocation(from.preempted_by_allocation());
  if (from.has_update_order()) *to.mutable_update_order() = from.update_order();
  if (from.has_update_report()) *to.mutable_update_report() = from.update_report();
  to.set_stop_cause(from.stop_cause());
}

StoredParts stored_parts(const Placement& placement) {
  const std::string_view tail = placement.tail(), message = message_of(tail);
  return {message, tail.substr(static_cast<size_t>(message.data() - tail.data()) + message.size())};
}

std::string_view task_group(const Placement& placement) {
  if (placement.group != Placement::kNoGroup) return placement.spec->groups[placement.group];
  return placement.tail().substr(kSizes, load_le<uint32_t>(placement.tail().data()));
}

std::string alloc_name(const Placement& placement) {
  if (placement.name_index == Placement::kNoIndex)
    return decode<schema::Allocation>(stored_parts(placement).message).name();
  return model::alloc_name(placement.spec->id, task_group(placement), placement.name_index);
}

schema::AllocatedResources decode_resources(const Placement& placement) {
  const int field = schema::Allocation::kAllocatedResourcesFieldNumber;
  return decode<schema::AllocatedResources>(wire_content(message_of(placement.tail()), field));
}

std::string_view previous_allocation(const Placement& placement) {
  return wire_content(message_of(placement.tail()), schema::Allocation::kPreviousAllocationFieldNumber);
}

schema::Allocation decode_alloc(const AllocRow& row, Scores scores) {
  schema::Allocation alloc;
  decode_alloc_into(row, scores, alloc);
  return alloc;
}

void decode_alloc_into(const AllocRow& row, Scores scores, schema::Allocation& alloc) {
  const Placement& p = *row.placement;
  unpack_placement(p.tail(), scores, alloc);
  STEPPE_ASSERT(alloc.MergeFromString(std::string(row.tail())));
  alloc.set_id(p.id.text());
  alloc.set_namespace_(p.spec->ns);
  alloc.set_job_id(p.spec->id);
  alloc.set_eval_id(p.eval_id.text());
  alloc.set_node_id(p.node_id.text());
  if (!p.deployment_id.nil()) alloc.set_deployment_id(p.deployment_id.text());
  alloc.set_task_group(std::string(task_group(p)));
  if (p.name_index != Placement::kNoIndex) {
    alloc.set_name(model::alloc_name(p.spec->id, alloc.task_group(), p.name_index));
  }
  alloc.set_desired_status(std::string(text(row.desired)));
  alloc.set_client_status(std::string(text(row.client)));
  alloc.set_create_index(p.create_index);
  alloc.set_modify_index(row.modify_index);
  alloc.set_alloc_modify_index(row.alloc_modify_index);
  alloc.set_create_time(p.create_time);
  alloc.set_modify_time(row.modify_time);
}

}  // namespace steppe::state
