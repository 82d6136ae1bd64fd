#include "agent/cli/declared_jobs/file_words.h"

#include <algorithm>

#include "agent/jobspec/block_table.h"
#include "agent/model/diff.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/plan.pb.h"
#include "init/base/clock.h"
#include "init/base/text.h"

namespace steppe::cli::declared {
namespace {

using Field = google::protobuf::FieldDescriptor;

// A block of the job language, and the message that it fills.
struct BlockOfJob {
  const jobspec::BlockTable& table;
  const google::protobuf::Descriptor& type;

  const Field* field_of(const jobspec::FieldRow& row) const { return type.FindFieldByName(std::string(row.proto)); }

  const jobspec::FieldRow* row_shown_as(std::string_view name) const {
    const auto found = std::ranges::find_if(table.rows, [&](const jobspec::FieldRow& row) {
      const Field* field = field_of(row);
      return field != nullptr && (field->json_name() == name || model::name_in_diff(*field) == name);
    });
    return found == table.rows.end() ? nullptr : &*found;
  }

  BlockOfJob inner(const jobspec::FieldRow& row) const {
    const Field* field = field_of(row);
    return {*row.block, *(field->is_map() ? field->message_type()->map_value() : field)->message_type()};
  }
};

std::string with_unit(const std::string& nanoseconds) {
  const Result<int64_t> count = parse_int(nanoseconds);
  return count.ok() ? format_duration(Duration(*count)) : nanoseconds;
}

// A key of a map is in brackets, as in Env[PORT].
void rename_field(schema::FieldDiff& field, const BlockOfJob& block) {
  const std::string name = field.name().substr(0, field.name().find('['));
  const jobspec::FieldRow* row = block.row_shown_as(name);
  if (row == nullptr) return;

  field.mutable_name()->replace(0, name.size(), row->key);
  if (row->kind != jobspec::FieldKind::kDuration) return;
  field.set_old_value(with_unit(field.old_value()));
  field.set_new_value(with_unit(field.new_value()));
}

template <class Diff>
void rename_members(Diff& diff, const BlockOfJob& block) {
  for (schema::FieldDiff& field : *diff.mutable_fields()) rename_field(field, block);

  for (schema::ObjectDiff& object : *diff.mutable_objects()) {
    const jobspec::FieldRow* row = block.row_shown_as(object.name());
    if (row == nullptr) continue;

    // The items of a list have the list's name.
    if (row->block != nullptr) rename_members(object, block.inner(*row));
    else if (row->kind == jobspec::FieldKind::kStringList) rename_members(object, block);
    object.set_name(std::string(row->key));
  }
}

}  // namespace

void use_file_words(schema::JobDiff& diff) {
  const BlockOfJob job{jobspec::job_table(), *schema::Job::descriptor()};
  const BlockOfJob group = job.inner(*job.row_shown_as("TaskGroups"));
  const BlockOfJob task = group.inner(*group.row_shown_as("Tasks"));

  rename_members(diff, job);
  for (schema::TaskGroupDiff& of_group : *diff.mutable_task_groups()) {
    rename_members(of_group, group);
    for (schema::TaskDiff& of_task : *of_group.mutable_tasks()) rename_members(of_task, task);
  }
}

}  // namespace steppe::cli::declared
