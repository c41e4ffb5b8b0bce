// The scheduler's state for a gang. Internal to gcs/queue.
#pragma once

#include <algorithm>
#include <limits>
#include <memory>
#include <tuple>
#include <vector>

#include "gcs/placement/topology_plan.h"
#include "gcs/queue/scheduler.h"

namespace troupe::gcs::queue {

inline constexpr Time kNever = std::numeric_limits<Time>::max();

// The state that gangs with equal requests share. A round is one call of decide(), during which free
// resources only decrease.
struct Shape {
  std::vector<Resources> bundles;
  Strategy strategy = Strategy::pack;
  NodeFilter filter;
  std::vector<double> need;                // The total resources; see Shares::amounts().
  double width = 0;                        // Its GPUs, or its CPUs if it has no GPUs.
  std::uint64_t full = 0;                  // The last round in which it did not fit.
  std::uint64_t too_long = 0;              // The last round in which it fit only for a limited time.
  std::uint64_t impossible = 0;            // The last State::cluster in which it was infeasible.
  std::uint64_t possible = 0;              // The last State::cluster in which it was found feasible.
  TopologyRequest topology = {};           // Its wait is 0 once the gang has waited long enough.
  const TopologyLevels* levels = nullptr;  // It is null or empty if all nodes are alike.
  std::size_t max_domains = 0;             // The limit at the preferred level while the gang waits, or 0.
  std::uint64_t measured = 0;              // The cluster for which `max_domains` was computed.
  bool is_job = false;
  Time fits_until = 0;  // If it was too long: the start of the reservation that it would have delayed.
  GangId behind = {};   // The gang that has this reservation.

  bool has_levels() const { return levels != nullptr && !levels->empty(); }
  // Returns whether the nodes on which it fits depend on each other.
  bool is_confined() const { return !topology.required.empty() || max_domains > 0; }
  // The hosts must be sorted by ID.
  std::optional<std::vector<NodeId>> plan_on(const std::vector<Host>& hosts) const {
    std::vector<Host> admitted;
    if (!filter.admits_all()) admitted = filter.admitted(hosts);
    static const TopologyLevels kNoLevels;
    const TopologyLevels& known = levels != nullptr ? *levels : kNoLevels;
    auto nodes = plan_in_topology(filter.admits_all() ? hosts : admitted, bundles, strategy, known, topology);
    if (nodes && max_domains > 0 && count_domains(hosts, *nodes, known, topology.preferred) > max_domains)
      return std::nullopt;
    return nodes;
  }
};

// The queue and the user to whose limits a request counts.
struct Claimant {
  static constexpr std::size_t kAnyUser = ~std::size_t{0};  // Only the limits of queues apply.

  std::size_t queue = 0;
  std::size_t user = kAnyUser;
  auto operator<=>(const Claimant&) const = default;  // NOLINT(modernize-use-nullptr): a false positive
};

struct Rank {  // The smallest rank starts first.
  std::int64_t turn = 0;
  Time submitted = 0;
  GangId id;
  bool operator<(const Rank& other) const {
    return std::tie(turn, submitted, id) < std::tie(other.turn, other.submitted, other.id);
  }
};

// The reason why a gang waits, as of the last round.
enum class Why : std::uint8_t {
  turn,     // Other gangs are ahead of it.
  limit,    // Its queue or its user is at a limit.
  places,   // It is next, but the resources are not free.
  behind,   // It would delay a reservation.
  leaving,  // Gangs that it has preempted are saving their work.
};

// How long a blocked gang waits for holders that may depend on work that it keeps from starting
// (awaited_work.h).
struct HolderTimeout {
  Time blocked_since = kNever;
  Time expired_at = 0;    // It no longer expects the holders from before then to leave on their own.
  Time longest_stay = 0;  // Of the holders that it has watched.
  GangId watched;
  Time watched_since = 0;
};

struct Gang {
  enum class State : std::uint8_t { waiting, running, leaving };

  Demand demand;  // Its bundles are stored in the shape.
  std::shared_ptr<Shape> shape;
  std::size_t queue = 0;
  std::size_t user = 0;  // Shares::claimant_of()
  Rank rank;
  int length = 0;  // Its remaining time is 2^(length - 1) to 2^length ms. 0 means unknown.
  State state = State::waiting;
  std::vector<BundlePlace> places;
  Time since = 0;     // The start of the current run.
  Time ran = 0;       // The duration of earlier runs.
  Time leave_by = 0;  // The end of its grace period.
  bool backfilled = false;
  bool is_in_queue = true;  // Otherwise, only reservations take it into account.
  ExpectedEnd end;          // It applies to this run.
  Lineage lineage;
  std::vector<NodeId> promised;  // The nodes that are being preempted for it.
  Why why = Why::turn;
  std::uint64_t why_round = 0;    // The round that set `why`.
  std::uint64_t start_round = 0;  // The last round that has decided to start it.
  GangId other;
  Time expected = 0;           // Its expected start, or 0 or kNever if unknown.
  Time topology_deadline = 0;  // It accepts any domains from then on. It is 0 until the gang is next in line.
  HolderTimeout timeout;       // It applies to this wait.

  Time ran_by(Time now) const { return ran + (state == State::waiting ? 0 : std::max<Time>(0, now - since)); }
  bool is_next(std::uint64_t round) const { return why_round == round && why == Why::places; }
  Claimant claimant() const { return {queue, user}; }
  bool may_be_overdue() const { return backfilled && demand.gives_way && state == State::running; }
  // Returns when it is expected to release its resources. Past its estimate, it may finish at any moment.
  Time ends(Time start) const {
    if (state == State::leaving) return leave_by;
    if (state == State::running && end.is_soon) return start;
    return demand.estimate > 0 ? start + std::max<Time>(0, demand.estimate - ran) : kNever;
  }
};

struct Victim {  // The cheapest sorts first: the lowest priority, then the shortest run.
  std::int32_t priority = 0;
  Time since = 0;
  Gang* gang = nullptr;
  bool operator<(const Victim& other) const {
    return std::tuple(priority, other.since, gang->demand.id) <
           std::tuple(other.priority, since, other.gang->demand.id);
  }
};

}  // namespace troupe::gcs::queue
