// Computes when and where the first blocked gang will fit, and which resources other gangs may use until
// then. Internal to gcs/queue.
#pragma once

#include <functional>
#include <map>

#include "gcs/queue/capacity.h"

namespace troupe::gcs::queue {

struct Ending {
  Time at = 0;  // It is kNever if unknown. Such gangs are ordered by their start.
  const Shape* shape = nullptr;
  const std::vector<BundlePlace>* places = nullptr;
  const Gang* gang = nullptr;  // It is null for a gang that this round has started.
};

// Whether a running gang is expected to end only after all others, whatever its estimate says.
enum class Delay : std::uint8_t { none, late, last };

// Iterates lazily over the running gangs by expected end, as a decision usually needs only the first few.
class Endings {
 public:
  using Running = std::map<std::pair<Time, Rank>, const Gang*>;
  // `started` has the gangs that this round has started. `running` must outlive this object.
  Endings(const Running& running, std::vector<Ending> started, Time now,
          std::function<Delay(const Gang&)> delay_of);
  std::optional<Ending> next();

 private:
  Running::const_iterator at_, end_;
  std::vector<Ending> started_;  // In reverse order.
  std::deque<const Gang*> late_, last_;
  Time now_;
  std::function<Delay(const Gang&)> delay_of_;
};

class Reservation {
 public:
  // `now` is the free capacity, and must outlive this object. `soon` is the capacity at `soon_at`, when the
  // current preemptions have finished.
  Reservation(const Capacity& now, const Capacity& soon, Time soon_at, const Shape& shape, Endings endings);

  Time at() const { return at_; }                          // It is kNever if unknown.
  bool impossible() const { return then_.empty(); }        // The gang does not fit, however long it waits.
  const std::vector<Held>& held() const { return held_; }  // These resources must stay free now.
  // Returns the running gangs that it waits for: they end in time, and have something that its nodes lack.
  const std::vector<const Gang*>& holders() const { return holders_; }

  // Returns the capacity for gangs that run beyond at().
  Capacity& beyond() { return beyond_; }
  // Call it after a gang has taken these nodes' resources from `now`.
  void took(const Shape& shape, const std::vector<NodeId>& nodes, bool beyond);
  void refresh(NodeId node);  // Call it after `now` has changed on this node.
  bool wants(NodeId node) const { return then_.count(node) > 0; }
  bool has_node_for(const Shape& shape) const;  // Returns whether the shape's filter admits a reserved node.

 private:
  const Capacity& now_;
  Time at_ = kNever;
  std::vector<const Gang*> holders_;
  std::map<NodeId, NodeSlots> then_;   // The resources that the gang will leave free on its nodes.
  std::map<NodeId, NodeSlots> views_;  // The resources of those nodes that are free both now and then.
  std::vector<Held> held_;
  Capacity beyond_;
};

}  // namespace troupe::gcs::queue
