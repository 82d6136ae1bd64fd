// steppe-proxy: the sidecar without the rest of the agent, which carries this program in its own file.
#include "agent/services/proxy/sidecar_command.h"

int main() { return steppe::proxy::run_sidecar_command(); }
