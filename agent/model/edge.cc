#include "agent/model/edge.h"

#include "agent/schema/node.pb.h"
#include "init/base/text.h"

namespace steppe::model {

void describe_edge(const EdgeSettings& settings, schema::Node& node) {
  if (!settings.enabled) return;

  auto& attributes = *node.mutable_attributes();
  attributes[kEdgeAttribute] = "true";
  attributes[kEdgePingAttribute] = format_duration(settings.ping_interval);
  attributes[kEdgeAlertAttribute] = format_duration(settings.alert_after);
  attributes[kEdgeBatchAttribute] = format_duration(settings.batch_deadline);
}

bool is_edge(const schema::Node& node) { return node.attributes().contains(kEdgeAttribute); }

}  // namespace steppe::model
