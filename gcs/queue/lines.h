// The waiting gangs of each queue, in order. Internal to gcs/queue.
//
// Those that ask for the same stand in one line: where the first of them finds no place, the others need not
// try. Among equal priorities, the user with the smallest share of the queue is next.
#pragma once

#include <map>
#include <vector>

#include "gcs/queue/gang.h"
#include "gcs/queue/shares.h"

namespace troupe::gcs::queue {

class Lines {
 public:
  void resize(std::size_t queues) { queues_.assign(queues, {}); }
  void add(Gang& gang);
  void remove(const Gang& gang);
  std::size_t waiting(std::size_t queue) const { return queues_[queue].waiting; }

  // A round looks at each gang at most once. Nothing is added or removed until it is over.
  void begin();
  // Returns the next of the gangs that are left in this round, or null.
  Gang* choose(std::size_t queue, const Shares& shares);
  Gang* first(std::size_t queue) const;  // The gang that was chosen last.
  void pass(std::size_t queue);          // it is done: the next one of its line comes up
  void drop_line(std::size_t queue);     // it is done, and all of its line
  void drop(std::size_t queue) { queues_[queue].users.clear(); }

 private:
  using Line = std::map<Rank, Gang*>;
  struct Head {
    Line::const_iterator at, end;
    bool operator<(const Head& other) const { return other.at->first < at->first; }  // for a heap
  };
  struct Waiting {
    std::map<std::tuple<std::size_t, const Shape*, int>, Line> lines;  // By user, shape and length.
    std::vector<std::vector<Head>> users;                              // One heap for each user who waits.
    std::size_t chosen = 0;
    std::size_t waiting = 0;
  };
  std::vector<Waiting> queues_;
};

}  // namespace troupe::gcs::queue
