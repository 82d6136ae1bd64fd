#include "agent/state/settings/cluster_settings.h"

#include <google/protobuf/unknown_field_set.h>

#include <algorithm>
#include <format>

#include "agent/schema/content.pb.h"
#include "agent/schema/homes.pb.h"
#include "agent/schema/services.pb.h"
#include "agent/schema/standby.pb.h"
#include "agent/state/tables/tables.h"
#include "init/base/byte_size.h"
#include "init/base/text.h"

namespace steppe::cluster_settings {

constexpr Setting kWaitForHomes{
    .name = "wait-for-homes",
    .cluster_version = 2,
    .field = {tables::kHomeSettings, "scheduler", schema::HomeSettings::kWaitForHomesFieldNumber},
    .help = "a group of one instance waits for the node that has its data",
};

constexpr Setting kStandbyCopies{
    .name = "standby-copies",
    .cluster_version = 2,
    .field = {tables::kStandbySettings, "standby", schema::StandbySettings::kStandbyCopiesFieldNumber},
    .help = "named and dynamic volumes get a copy on another node",
};

constexpr Setting kOwnNamesFirst{
    .name = "own-names-first",
    .cluster_version = 2,
    .field = {tables::kCatalogSettings, "names", schema::CatalogSettings::kOwnNamesFirstFieldNumber},
    .help = "a task finds its own namespace's service before one of the same name",
};

constexpr Setting kPinImages{
    .name = "pin-images",
    .cluster_version = 2,
    .field = {tables::kContentSettings, "settings", schema::ContentSettings::kPinImagesFieldNumber},
    .help = "a job's version records the digests of its images",
};

constexpr Setting kKeptPulls{
    .name = "kept-pulls",
    .unit = Unit::kMebibytes,
    .in_new_clusters = 5120,
    .cluster_version = 2,
    .field = {tables::kContentSettings, "settings", schema::ContentSettings::kKeptPullsMbFieldNumber},
    .help = "room on the servers for images that nodes have pulled",
};

namespace {

using google::protobuf::UnknownField;
using google::protobuf::UnknownFieldSet;

constexpr const Setting* kAllSettings[] = {&kWaitForHomes, &kStandbyCopies, &kOwnNamesFirst, &kPinImages, &kKeptPulls};
constexpr uint64_t kMaxMebibytes = uint64_t{1} << 30;

// Rows are read by field number, so one that a later release has added to keeps those fields.
std::string with_field(const std::string& row, const Choice& choice) {
  UnknownFieldSet fields;
  if (!fields.ParseFromString(row)) fields.Clear();
  fields.DeleteByNumber(choice.setting->field.number);
  if (choice.value != 0) fields.AddVarint(choice.setting->field.number, choice.value);

  std::string changed;
  fields.SerializeToString(&changed);
  return changed;
}

}  // namespace

std::span<const Setting* const> all() { return kAllSettings; }

std::optional<uint64_t> Setting::stored(const state::Snapshot& snapshot) const {
  const std::optional<state::ItemView> item = snapshot.item(field.table, field.row);
  UnknownFieldSet fields;
  if (!item || !fields.ParseFromString(item->value())) return std::nullopt;

  for (int i = 0; i < fields.field_count(); ++i) {
    const UnknownField& one = fields.field(i);
    if (one.number() == field.number && one.type() == UnknownField::TYPE_VARINT) return one.varint();
  }
  return 0;
}

Result<uint64_t> Setting::parse(std::string_view text) const {
  const std::string word = lower(trim(text));
  if (word == "off" || word == "false") return uint64_t{0};
  if (word == "on" || word == "true") return unit == Unit::kSwitch ? uint64_t{1} : in_new_clusters;
  if (unit == Unit::kSwitch) return Error(Code::kInvalid, std::format("{}={} must be on or off", name, text));

  const Result<Bytes> size = parse_byte_size(word);
  if (size.ok() && (size->count == 0 || size->count >= Bytes::mib(1).count)) return size->count >> 20;
  return Error(Code::kInvalid,
               std::format("{}={} must be on, off, or a size from 1MiB with its unit, as in 5GiB", name, text));
}

std::string Setting::text(uint64_t value) const {
  if (value == 0) return "off";
  if (unit == Unit::kSwitch) return "on";
  return value % 1024 == 0 ? std::format("{}GiB", value / 1024) : std::format("{}MiB", value);
}

std::vector<Choice> choices_of_new_cluster() {
  std::vector<Choice> choices;
  for (const Setting* setting : all()) choices.push_back({setting, setting->in_new_clusters});
  return choices;
}

Result<> check(const state::Snapshot& snapshot, const Choice& choice) {
  const Setting& setting = *choice.setting;
  if (choice.value > kMaxMebibytes) return {Code::kInvalid, std::format("{} must be at most 1 PiB", setting.name)};
  if (choice.value == setting.in_existing_clusters || snapshot.cluster_version() >= setting.cluster_version) return {};

  return {Code::kInvalid, std::format("{} needs cluster version {}: upgrade all servers, and run "
                                      "`steppe operator cluster finalize`",
                                      setting.name, setting.cluster_version)};
}

std::vector<schema::ItemWrite> writes_for(const state::Snapshot& snapshot, const std::vector<Choice>& choices) {
  std::vector<schema::ItemWrite> writes;
  for (const Choice& choice : choices) {
    const StoredField& field = choice.setting->field;
    auto write = std::ranges::find_if(
        writes, [&](const schema::ItemWrite& one) { return one.kind() == field.table && one.id() == field.row; });

    if (write == writes.end()) {
      const std::optional<state::ItemView> item = snapshot.item(field.table, field.row);
      write = writes.insert(write, state::encoded_put(field.table, field.row, item ? item->value() : std::string(),
                                                      item ? item->modify_index() : 0));
    }
    write->set_value(with_field(write->value(), choice));
  }
  return writes;
}

}  // namespace steppe::cluster_settings
