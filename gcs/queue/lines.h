// The waiting gangs of each queue, in order. Internal to gcs/queue.
//
// Gangs with equal requests form one line: if the first does not fit, the others are not tried. Among equal
// priorities, the user with the smallest share of the queue is next.
#pragma once

#include <functional>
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
  // Returns the first gang of each line that `counts` accepts.
  std::vector<const Gang*> heads(const std::function<bool(GangId)>& counts) const;
  std::size_t waiting(std::size_t queue) const { return queues_[queue].waiting; }

  // Starts a round, which visits each gang at most once. No gang may be added or removed during a round.
  void begin();
  // Returns the next of the gangs that are left in this round, or null.
  Gang* choose(std::size_t queue, const Shares& shares);
  Gang* first(std::size_t queue) const;  // The gang that was chosen last.
  void pass(std::size_t queue);          // Advances to the next gang of the chosen line.
  void drop_line(std::size_t queue);     // Skips the rest of the chosen line.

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
