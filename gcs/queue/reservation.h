// When and where the first gang that does not fit will, and what others may have until then. Internal to
// gcs/queue.
#pragma once

#include <map>

#include "gcs/queue/capacity.h"

namespace troupe::gcs::queue {

struct Ending {
  Time at = 0;  // kNever: not known, and then those that began first are first
  const Shape* shape = nullptr;
  const std::vector<BundlePlace>* places = nullptr;
};

// What runs, in the order in which it is expected to end: a decision mostly needs the first few.
class Endings {
 public:
  using Running = std::map<std::pair<Time, Rank>, const Gang*>;
  // `started` is what this round started. Both must outlive this.
  Endings(const Running& running, std::vector<Ending> started, Time now);
  std::optional<Ending> next();

 private:
  Running::const_iterator at_, end_;
  std::vector<Ending> started_;  // the next one last
  Time now_;
};

class Reservation {
 public:
  // `now` is what is free, and must outlive this; `soon` the same at `soon_at`, when those who leave are
  // gone.
  Reservation(const Capacity& now, const Capacity& soon, Time soon_at, const Shape& shape, Endings endings);

  Time at() const { return at_; }                          // kNever: it is not known when
  bool impossible() const { return then_.empty(); }        // not even in an empty cluster
  const std::vector<Held>& held() const { return held_; }  // what must stay free now

  // For gangs that run beyond at().
  Capacity& beyond() { return beyond_; }
  // `now` has given these places to a gang.
  void took(const Shape& shape, const std::vector<NodeId>& nodes, bool beyond);
  void refresh(NodeId node);  // `now` has changed there
  bool wants(NodeId node) const { return then_.count(node) > 0; }

 private:
  const Capacity& now_;
  Time at_ = kNever;
  std::map<NodeId, NodeSlots> then_;   // of the nodes it will be on: what it leaves free there
  std::map<NodeId, NodeSlots> views_;  // of the same: free both now and then
  std::vector<Held> held_;
  Capacity beyond_;
};

}  // namespace troupe::gcs::queue
