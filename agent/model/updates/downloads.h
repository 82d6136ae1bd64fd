#pragma once

namespace steppe::schema {
class TaskGroup;
}

namespace steppe::model {

// Whether a node that runs `before` has to download anything for `after`. Each allocation fetches its own artifacts.
bool needs_downloads(const schema::TaskGroup& before, const schema::TaskGroup& after);

}  // namespace steppe::model
