// Computes when and where the first blocked gang will fit, and which resources other gangs may use until
// then. Internal to gcs/queue.
#pragma once

#include <map>

#include "gcs/queue/capacity.h"

namespace troupe::gcs::queue {

struct Ending {
  Time at = 0;  // It is kNever if unknown. Such gangs are ordered by their start.
  const Shape* shape = nullptr;
  const std::vector<BundlePlace>* places = nullptr;
};

// Iterates lazily over the running gangs by expected end, as a decision usually needs only the first few.
class Endings {
 public:
  using Running = std::map<std::pair<Time, Rank>, const Gang*>;
  // `started` has the gangs that this round has started. `running` must outlive this object. A retained gang
  // counts as endless if its first retention began by `gave_up_at`.
  Endings(const Running& running, std::vector<Ending> started, Time now, Time gave_up_at);
  std::optional<Ending> next();
  // Returns the gangs that next() has skipped because they are endless.
  const std::vector<const Gang*>& endless() const { return endless_; }
  // Returns the retained gangs that next() has returned.
  const std::vector<const Gang*>& retained() const { return retained_; }

 private:
  Running::const_iterator at_, end_;
  std::vector<Ending> started_;  // In reverse order.
  std::vector<const Gang*> endless_, retained_;
  Time now_, gave_up_at_;
};

class Reservation {
 public:
  // `now` is the free capacity, and must outlive this object. `soon` is the capacity at `soon_at`, when the
  // current preemptions have finished.
  Reservation(const Capacity& now, const Capacity& soon, Time soon_at, const Shape& shape, Endings endings);

  Time at() const { return at_; }                          // It is kNever if unknown.
  bool impossible() const { return then_.empty(); }        // The gang does not fit, however long it waits.
  const std::vector<Held>& held() const { return held_; }  // These resources must stay free now.
  // If impossible(), returns an endless gang that is in the way, or no ID if even an empty cluster is too
  // small.
  GangId blocker() const { return blocker_; }
  // Returns the start of the oldest retention on its nodes that it waits for, or kNever.
  Time retained_since() const { return retained_since_; }

  // Returns the capacity for gangs that run beyond at().
  Capacity& beyond() { return beyond_; }
  // Call it after a gang has taken these nodes' resources from `now`.
  void took(const Shape& shape, const std::vector<NodeId>& nodes, bool beyond);
  void refresh(NodeId node);  // Call it after `now` has changed on this node.
  bool wants(NodeId node) const { return then_.count(node) > 0; }

 private:
  std::optional<std::vector<NodeId>> plan_beside(const std::vector<const Gang*>& endless, const Shape& shape);

  const Capacity& now_;
  GangId blocker_;
  Time at_ = kNever, retained_since_ = kNever;
  std::map<NodeId, NodeSlots> then_;   // The resources that the gang will leave free on its nodes.
  std::map<NodeId, NodeSlots> views_;  // The resources of those nodes that are free both now and then.
  std::vector<Held> held_;
  Capacity beyond_;
};

}  // namespace troupe::gcs::queue
