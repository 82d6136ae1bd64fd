#include "agent/state/settings/cluster_settings.h"

#include <format>
#include <map>

#include "agent/schema/content.pb.h"
#include "agent/schema/homes.pb.h"
#include "agent/schema/rebalance.pb.h"
#include "agent/schema/services.pb.h"
#include "agent/schema/standby.pb.h"
#include "agent/state/tables/tables.h"
#include "init/base/byte_size.h"
#include "init/base/text.h"

namespace steppe::cluster_settings {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

template <const auto& kTable>
constexpr StoredField field_of(std::string_view row, int number) {
  const auto load = [](const state::Snapshot& snapshot, std::string_view id) -> std::unique_ptr<Message> {
    auto stored = kTable.find_or_new(snapshot, id);
    return std::make_unique<decltype(stored.row)>(std::move(stored.row));
  };
  return {kTable.name(), row, number, load};
}

}  // namespace

constexpr Setting kWaitForHomes{
    .name = "wait-for-homes",
    .field = field_of<tables::kHomeSettings>("scheduler", schema::HomeSettings::kWaitForHomesFieldNumber),
    .help = "an instance waits for the node that has its data",
};

constexpr Setting kStandbyCopies{
    .name = "standby-copies",
    .field = field_of<tables::kStandbySettings>("standby", schema::StandbySettings::kStandbyCopiesFieldNumber),
    .help = "volumes get a copy on another node",
};

constexpr Setting kPinImages{
    .name = "pin-images",
    .field = field_of<tables::kContentSettings>("settings", schema::ContentSettings::kPinImagesFieldNumber),
    .help = "a job's version records the digests of its images",
};

constexpr Setting kKeptPulls{
    .name = "kept-pulls",
    .unit = Unit::kMebibytes,
    .default_value = 5120,
    .field = field_of<tables::kContentSettings>("settings", schema::ContentSettings::kKeptPullsMbFieldNumber),
    .help = "room on the servers for images that nodes have pulled",
};

constexpr Setting kPrivatePorts{
    .name = "private-ports",
    .field = field_of<tables::kCatalogSettings>("ports", schema::CatalogSettings::kPrivatePortsFieldNumber),
    .help = "a route's private port admits only the ingress, and logins' hashes are hidden",
};

constexpr Setting kCatchUp{
    .name = "catch-up",
    .field = field_of<tables::kRolloutSettings>("catch-up", schema::RolloutSettings::kCatchUpFieldNumber),
    .help = "a machine that has missed a rollout gets its image",
};

namespace {

constexpr const Setting* kAllSettings[] = {&kWaitForHomes, &kStandbyCopies, &kPinImages,
                                           &kKeptPulls,    &kPrivatePorts,  &kCatchUp};
constexpr uint64_t kMaxMebibytes = uint64_t{1} << 30;

void store_in(Message& row, const Choice& choice) {
  const FieldDescriptor* field = row.GetDescriptor()->FindFieldByNumber(choice.setting->field.number);
  if (choice.setting->unit == Unit::kSwitch) row.GetReflection()->SetBool(&row, field, choice.value != 0);
  else row.GetReflection()->SetUInt64(&row, field, choice.value);
}

// Settings share rows, and in a row that exists a missing field means off.
std::unique_ptr<Message> row_with_present_values(const state::Snapshot& snapshot, const StoredField& field) {
  std::unique_ptr<Message> row = field.load(snapshot, field.row);
  for (const Setting* setting : kAllSettings) {
    if (setting->field.table == field.table && setting->field.row == field.row)
      store_in(*row, {setting, setting->value(snapshot)});
  }
  return row;
}

}  // namespace

std::span<const Setting* const> all() { return kAllSettings; }

std::optional<uint64_t> Setting::stored(const state::Snapshot& snapshot) const {
  if (!snapshot.item(field.table, field.row)) return std::nullopt;

  const std::unique_ptr<Message> row = field.load(snapshot, field.row);
  const FieldDescriptor* described = row->GetDescriptor()->FindFieldByNumber(field.number);
  if (unit == Unit::kSwitch) return row->GetReflection()->GetBool(*row, described) ? 1 : 0;
  return row->GetReflection()->GetUInt64(*row, described);
}

Result<uint64_t> Setting::parse(std::string_view text) const {
  const std::string word = lower(trim(text));
  if (word == "off" || word == "false") return uint64_t{0};
  if (word == "on" || word == "true") return default_value;
  if (unit == Unit::kSwitch) return Error(Code::kInvalid, std::format("{}={} must be on or off", name, text));

  const Result<Bytes> size = parse_byte_size(word);
  if (size.ok() && size->count >> 20 > kMaxMebibytes)
    return Error(Code::kInvalid, std::format("{} must be at most 1 PiB", name));
  if (size.ok() && (size->count == 0 || size->count >= Bytes::mib(1).count)) return size->count >> 20;
  return Error(Code::kInvalid,
               std::format("{}={} must be on, off, or a size from 1MiB with its unit, as in 5GiB", name, text));
}

std::string Setting::text(uint64_t value) const {
  if (value == 0) return "off";
  if (unit == Unit::kSwitch) return "on";
  return value % 1024 == 0 ? std::format("{}GiB", value / 1024) : std::format("{}MiB", value);
}

std::vector<schema::ItemWrite> writes_for(const state::Snapshot& snapshot, const std::vector<Choice>& choices) {
  std::map<std::pair<std::string_view, std::string_view>, std::unique_ptr<Message>> rows;
  for (const Choice& choice : choices) {
    const StoredField& field = choice.setting->field;
    std::unique_ptr<Message>& row = rows[{field.table, field.row}];
    if (!row) row = row_with_present_values(snapshot, field);
    store_in(*row, choice);
  }

  std::vector<schema::ItemWrite> writes;
  for (const auto& [key, row] : rows) {
    const auto& [table, id] = key;
    const std::optional<state::ItemView> item = snapshot.item(table, id);
    writes.push_back(state::encoded_put(table, id, row->SerializeAsString(), item ? item->modify_index() : 0));
  }
  return writes;
}

}  // namespace steppe::cluster_settings
