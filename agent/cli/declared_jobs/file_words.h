#pragma once

namespace steppe::schema {
class JobDiff;
}

namespace steppe::cli::declared {

// Gives fields and blocks the names that they have in a job file, as `attribute` for LTarget, and durations their units.
void use_file_words(schema::JobDiff& diff);

}  // namespace steppe::cli::declared
