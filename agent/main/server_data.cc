#include "agent/main/server_data.h"

#include "agent/server/logs/cluster_search.h"

namespace steppe::agent {

ServerData::ServerData(server::Replica& replica, endpoint::Dispatcher& dispatcher, endpoint::Caller& nodes,
                       io::Network&, std::string)
    : failures_(replica.core()), duties_(replica.core().loop) {
  server::serve_log_search(replica.core(), nodes, dispatcher);
  failures_.add_methods(dispatcher);
}

void ServerData::start() { duties_.spawn(failures_.run(duties_.token())); }

}  // namespace steppe::agent
