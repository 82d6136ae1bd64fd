#pragma once

namespace steppe::schema {
class Job;
}

namespace steppe::model {

// Whether the job is a Compose project with Docker's behaviour: it has a tree, records where its binds are, and runs one
// digest of each image. A job that release 0.2.0 translated has none of these until its next `compose up`. Pure.
bool is_docker_project(const schema::Job& job);

}  // namespace steppe::model
