// "PATH?QUERY\nTEXT": a request on the socket. TEXT is a container's label, its interface table and its log marks.
#include "agent/client/docker_socket/documents.h"
#include "agent/client/docker_socket/request.h"
#include "agent/logs/marks.h"
#include "init/base/assert.h"
#include "init/json/reader.h"

using namespace steppe;
using namespace steppe::client::docker;

namespace {

void require_json(const std::string& text) {
  json::Reader reader(text);
  STEPPE_ASSERT(reader.next() != json::Kind::kError && reader.skip() && reader.next() == json::Kind::kEnd);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const std::string_view target = input.substr(0, input.find('\n')), path = target.substr(0, target.find('?'));
  const std::string text(input.substr(std::min(target.size() + 1, size)));

  STEPPE_ASSERT(logs::decode_marks(text).size() <= text.size());

  const auto query = http::Query::parse(target.substr(std::min(path.size() + 1, target.size())));
  if (!query.ok()) return 0;
  const Result<Request> request = parse_request({.method = "GET", .path = std::string(path), .query = *query});
  if (!request.ok()) {
    require_json(error_document(request.error().message()));
    return 0;
  }

  ContainerList list;
  list.put({.id = "ab", .name = "web", .space = "own", .image = text, .labels = {{"a", text}}, .running = true});
  list.put({.id = "ac", .name = "db", .space = "other", .running = true});
  if (request->filters.matches(list.event(0))) require_json(event_document(list.event(0)));

  const Result<ContainerRef> found = list.find(Reader("own", "job", {}), request->container);
  if (!found.ok()) return 0;
  STEPPE_ASSERT((*found)->space == "own");
  require_json(inspect_document(**found));
  require_json(stats_document(**found, {}, {.interfaces = text}, {}));
  return 0;
}
