// The part of WorkerPool that concerns the objects of pieces: locality, lineage and lost arguments.
#include <algorithm>
#include <map>
#include <unordered_set>

#include "actors/api/internal/lineage.h"
#include "actors/api/internal/lost_arguments.h"
#include "actors/api/internal/one_shot_timer.h"
#include "actors/api/workers/worker_pool.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/throws_error.h"
#include "runtime/call/peer.h"

namespace troupe::detail {
namespace {

constexpr std::uint64_t kBytesWorthANode = 1 << 20;

int workers_that_fit(const NodeSummary& node, const Resources& each) {
  if (!node.alive || node.draining) return 0;
  auto count = static_cast<std::int64_t>(Assignment::kLookAhead);
  for (const auto& [name, units] : each.all()) {
    if (units > 0) count = std::min(count, node.free.units(name) / units);
  }
  return static_cast<int>(std::max<std::int64_t>(count, 0));
}

}  // namespace

void Piece::find_inputs() {
  try {
    SliceBytes slice_bytes;
    inputs = objects_in_arguments(*this, &slice_bytes);
    input_bytes.resize(inputs.size());
    std::ranges::transform(inputs, input_bytes.begin(), [&](const Ref<ObjectHandle>& input) {
      auto sliced = slice_bytes.find(input.get());
      return sliced != slice_bytes.end() ? sliced->second : input->size();
    });
  } catch (...) {
    inputs.clear();  // Sending the piece reports the error.
  }
}

// ---- locality ----

// Without a large input, the piece keeps the node that its submitter prefers.
void WorkerPool::choose_node(Piece& piece) const {
  if (!trade_.spawn_on) {
    piece.node = 0;
    return;
  }
  std::unordered_set<ObjectId> counted;
  std::map<NodeId, std::uint64_t> bytes;
  std::uint64_t max_bytes = kBytesWorthANode - 1;
  for (std::size_t i = 0; i < piece.inputs.size(); ++i) {
    Ref<ObjectHandle> object = current_object(piece.inputs[i]);
    if (!counted.insert(object->id()).second) continue;
    if (std::uint64_t there = bytes[object->id().node] += piece.input_bytes[i]; there > max_bytes) {
      max_bytes = there;
      piece.node = object->id().node.value;
    }
  }
}

void WorkerPool::request_members_beside_inputs(std::int64_t now) {
  while (std::uint64_t node = plan_.node_to_request(now)) {
    if (!admits_member(now)) break;
    request_member({node});
  }
  if (!plan_.node_capacity().should_ask(now) || !Process::running()) return;
  plan_.node_capacity().asked(now);
  Process::get().nodes([weak = weak_from_this(), &lane = lane_](Result<std::vector<NodeSummary>> nodes) {
    lane.post_function([weak, nodes = std::move(nodes)] {
      if (auto self = weak.lock()) self->learn_capacity(nodes);
    });
  });
}

void WorkerPool::learn_capacity(const Result<std::vector<NodeSummary>>& nodes) {
  std::map<NodeCapacity::Node, int> free;
  node_names_.clear();
  bool may_grow = !limit_.is_reached(plan_.members_and_requests());
  for (const NodeSummary& node : nodes ? *nodes : std::vector<NodeSummary>()) {
    free[node.id.value] = may_grow && nodes->size() > 1 ? workers_that_fit(node, trade_.resources) : 0;
    node_names_[node.id] = node.name;
  }
  plan_.node_capacity().learned(std::move(free), steady_ns());
  work();
}

void WorkerPool::note_node(PoolWorker& member, bool has_joined) {
  NodeId requested = std::exchange(member.requested_node, {});
  if (requested) plan_.node_capacity().settled(requested.value, has_joined);
  const Peer* peer = has_joined && member.node == 0 ? member.ref.route(lane_).peer : nullptr;
  if (peer == nullptr) return;
  member.node = peer->place().node.value;
  if (!requested) plan_.node_capacity().occupied(member.node);
}

// ---- lineage ----

// A piece that ran in this process has given its arguments away, and its own results are lost only with it.
void WorkerPool::record_results(Piece& piece, CallState& succeeded) {
  if (piece.last_try) return;
  try {
    ResultObjects results = piece.outputs(succeeded);
    if (results.objects.empty()) return;
    record_lineage(std::move(*piece.lineage), EncodedArguments([&](Writer& to) { piece.encode(to); }),
                   results);
  } catch (...) {
    log(Level::warning, "the results of a function cannot be recomputed: " + exception_text());
  }
}

// An error of the kind object_lost concerns a large argument or result. Otherwise, the function has thrown
// it.
bool WorkerPool::may_recover(const Piece& piece, const Error& why) {
  auto has_lineage = [](const Ref<ObjectHandle>& input) {
    return Lineage::has_lineage(*current_object(input));
  };
  return !piece.last_try && tells_of_loss(why) &&
         (why.kind == ErrorKind::object_lost || std::ranges::any_of(piece.inputs, has_lineage));
}

// The worker may have learned of a loss before this process does. An attempt that has failed without a known
// loss uses a retry.
void WorkerPool::recompute_arguments(Piece& piece, std::int64_t await_loss_until) {
  constexpr std::int64_t kPollNs = 20'000'000;
  auto check = [self = shared_from_this(), &piece, await_loss_until] {
    bool has_loss = has_recomputable_loss(piece.inputs);
    if (!has_loss && steady_ns() < await_loss_until)
      return self->recompute_arguments(piece, await_loss_until);
    if (!has_loss && await_loss_until != 0) --piece.retries;
    recompute_lost(piece.inputs, [self, &piece](const Result<void>& recomputed) {
      auto failure = recomputed ? std::nullopt : std::optional(recomputed.error());
      self->lane_.post_function([self, &piece, failure] { self->retry_or_fail(piece, failure); });
    });
  };
  auto on_stop = [self = shared_from_this(), &piece](const Error& stopped) {
    self->retry_or_fail(piece, stopped);
  };
  start_timer(lane_, steady_ns() + (has_recomputable_loss(piece.inputs) ? 0 : kPollNs), std::move(check),
              Runs::between_methods, std::move(on_stop));
}

void WorkerPool::retry_or_fail(Piece& piece, const std::optional<Error>& failure) {
  auto keep = shared_from_this();
  end_call();
  if (!failure) return submit(&piece);
  piece.fail(*failure);
  delete &piece;
}

}  // namespace troupe::detail
