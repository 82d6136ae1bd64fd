#include "agent/cli/core/node_lookup.h"

#include <algorithm>

#include "agent/schema/enrollment.pb.h"
#include "init/base/ids.h"

namespace steppe::cli {

io::Task<std::vector<std::string>> nodes_meant(Context& context, const std::vector<model::NamedNode>& nodes,
                                               model::NodeWord word) {
  if (std::ranges::count(nodes, word.text, &model::NamedNode::name) > 1) {
    // An agent that cannot list members leaves the choice to the rule for clusters without them.
    schema::ClusterMemberListReply reply;
    (void)co_await context.get_into("/v1/cluster/members", {}, &reply, "Members");
    for (const schema::ClusterMember& member : reply.members()) {
      if (member.name() == word.text && !member.node_ids().empty())
        word.member_nodes.insert(*member.node_ids().rbegin());
    }
  }
  co_return model::resolve_node(nodes, word);
}

io::Task<Result<std::string>> node_by_name_or_id(Context& context, std::string word) {
  if (const Result<Uuid> id = Uuid::parse(word); id.ok()) co_return id->text();
  co_return co_await find_node(context, std::move(word));
}

}  // namespace steppe::cli
