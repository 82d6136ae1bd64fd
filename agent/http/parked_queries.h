#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>

#include "agent/http/shared_response.h"
#include "init/base/rng.h"
#include "init/io/wait.h"

namespace steppe::http {

// Lets blocking queries that are the same in everything, their token too, wait behind one call (decision 0036).
//
// A query takes only the answer of a call that began after it came. That call saw every write that its sender can know
// of, and its token was judged no earlier than the query's own would have been. So a change costs two calls, however
// many wait: the one that was parked, and one for all who came after it.
//
//   event                    | what happens
//   a query comes            | it calls, or waits in line if a call is under way
//   a call ends with news    | all who came before it began take its answer; the last in line calls
//   a call ends without      | the last in line calls, for the rest of its own wait
//   a wait ends in the line  | that query calls by itself, without waiting
//
// Loop thread only. Nothing is kept beyond the queries that wait.
class ParkedQueries {
 public:
  struct Answer {
    std::shared_ptr<const SharedResponse> response;
    bool news = true;  // a higher index or a failure, and not the end of a wait
  };
  // Makes the query's call, which blocks for `wait` (above zero) and up to a sixteenth more.
  using Ask = std::function<io::Task<Answer>(Duration wait)>;

  explicit ParkedQueries(io::Loop& loop) : loop_(loop) {}

  // `key` holds all that the response depends on.
  io::Task<Answer> answer(std::string key, io::Deadline until, Ask ask);

 private:
  struct Parked;
  struct Line {
    uint64_t calls = 0;          // begun so far
    std::list<Parked*> waiting;  // in the order of their coming
  };
  using Lines = std::map<std::string, Line>;
  struct Woken {
    bool calls_for_line = false;
    std::shared_ptr<const SharedResponse> response;
  };

  io::Task<Woken> wait_in(Line& line, io::Deadline until);
  void pass_on(Lines::iterator line, const Answer& answer);

  io::Loop& loop_;
  SeededRng jitter_{1};
  Lines lines_;  // each has a query that calls, or is about to
};

}  // namespace steppe::http
