#pragma once

#include "agent/config/agent_config.h"
#include "agent/config/fields.h"
#include "agent/logs/settings/settings.h"

namespace steppe::config {

void describe_logs_block(Fields& fields, Logs& logs);

// The `logs` block, checked. An error names its key.
Result<logs::Settings> log_settings(const Logs& given);

}  // namespace steppe::config
