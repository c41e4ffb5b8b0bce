#include "tools/troupe/slurm/step_plan.h"

#include <fmt/core.h>

#include <algorithm>
#include <numeric>

#include "actors/jobs/errors.h"
#include "runtime/slurm/hostlist.h"

namespace troupe::tools {
namespace {

struct Candidate {
  std::uint32_t rank = 0;
  bool is_required = false;
  std::size_t capacity = 0;
};

std::vector<std::uint32_t> slice_of(const std::vector<std::uint32_t>& slots, std::size_t index,
                                    std::size_t size) {
  auto first = slots.begin() + static_cast<std::ptrdiff_t>(index * size);
  return {first, first + static_cast<std::ptrdiff_t>(size)};
}

// Without a request of its own, a step takes all GPUs of its nodes.
std::size_t gpus_of_node(const Allocation& allocation, const StepRequest& request, std::size_t tasks) {
  if (request.gpus_per_task > 0) return tasks * request.gpus_per_task;
  if (request.gpus > 0) return (request.gpus + request.nodes - 1) / request.nodes;
  return request.gpus_per_node.value_or(allocation.gpus);
}

std::vector<Candidate> find_candidates(const Allocation& allocation, const StepRequest& request,
                                       const std::vector<Slots>& free) {
  std::vector<Candidate> candidates;
  for (std::uint32_t rank = request.first_node; rank < allocation.nodes.size(); ++rank) {
    const std::string& name = allocation.nodes[rank];
    if (std::ranges::count(request.excluded_nodes, name) > 0) continue;
    const Slots& slots = free[rank];
    std::size_t capacity = slots.cpus.size() / request.cpus_per_task;
    if (request.overcommits && !slots.cpus.empty()) capacity = request.tasks;
    if (request.gpus_per_task > 0) capacity = std::min(capacity, slots.gpus.size() / request.gpus_per_task);
    if (capacity > 0 && (request.is_exact || slots.cpus.size() == allocation.cpus[rank]) &&
        slots.gpus.size() >= gpus_of_node(allocation, request, 1))
      candidates.push_back({rank, std::ranges::count(request.required_nodes, name) > 0, capacity});
  }
  return candidates;
}

// Returns no nodes if the tasks do not fit.
std::vector<Candidate> choose_nodes(std::vector<Candidate> nodes, const StepRequest& request) {
  auto required = static_cast<std::size_t>(std::ranges::count_if(nodes, &Candidate::is_required));
  if (nodes.size() < request.nodes ||
      required < std::min<std::size_t>(request.required_nodes.size(), request.nodes))
    return {};
  std::size_t share = (request.tasks + request.nodes - 1) / request.nodes;
  for (std::size_t useful : {share, std::size_t{request.tasks}}) {
    std::ranges::stable_sort(nodes, std::greater(), [&](const Candidate& node) {
      return std::pair(node.is_required, std::min(node.capacity, useful));
    });
    std::vector<Candidate> chosen(nodes.begin(), nodes.begin() + request.nodes);
    std::size_t capacity = 0;
    for (const Candidate& node : chosen) capacity += node.capacity;
    std::ranges::sort(chosen, {}, &Candidate::rank);
    if (capacity >= request.tasks) return chosen;
  }
  return {};
}

void assign_slots(const Allocation& allocation, const StepRequest& request, const Slots& free,
                  StepNode& node) {
  std::size_t tasks = node.tasks.size();
  std::size_t cpus = tasks * request.cpus_per_task;
  node.slots.cpus = request.is_exact ? slice_of(free.cpus, 0, std::min(cpus, free.cpus.size())) : free.cpus;
  node.slots.gpus = slice_of(free.gpus, 0, gpus_of_node(allocation, request, tasks));
  for (std::size_t index = 0; index < tasks; ++index) {
    Slots& own = node.tasks[index].slots;
    own = node.slots;
    if (request.binds_cpus && cpus == own.cpus.size())
      own.cpus = slice_of(own.cpus, index, request.cpus_per_task);
    if (request.binds_gpus && request.gpus_per_task > 0)
      own.gpus = slice_of(own.gpus, index, request.gpus_per_task);
  }
}

void complete_counts(const Allocation& allocation, StepRequest& request) {
  for (const std::string& name : request.required_nodes) {
    if (std::ranges::count(allocation.nodes, name) == 0)
      throw_invalid("--nodelist: expected some of the job's nodes {}, got {}",
                    slurm::compress_hostlist(allocation.nodes), name);
  }
  if (request.nodes == 0) request.nodes = static_cast<std::uint32_t>(request.required_nodes.size());
  if (request.nodes == 0) {
    for (std::size_t rank = request.first_node; rank < allocation.nodes.size(); ++rank)
      request.nodes += std::ranges::count(request.excluded_nodes, allocation.nodes[rank]) == 0 ? 1 : 0;
  }
  if (request.nodes == 0 || request.nodes > allocation.nodes.size())
    throw_invalid("the step must have between 1 and {} nodes, got {}", allocation.nodes.size(),
                  request.nodes);
  std::uint64_t capacity = std::uint64_t{request.nodes} * std::max(request.tasks_per_node, 1U);
  if (request.tasks == 0)
    request.tasks = static_cast<std::uint32_t>(std::min<std::uint64_t>(capacity, UINT32_MAX));
  if (request.tasks_per_node > 0 && request.tasks > capacity)
    request.notes.push_back(
        fmt::format("--ntasks-per-node={} has no effect, because the step has {} tasks; add --ntasks={}",
                    request.tasks_per_node, request.tasks, capacity));
  if (request.tasks >= request.nodes) return;
  request.notes.push_back(fmt::format("can't run {0} processes on {1} nodes, setting nnodes to {0}",
                                      request.tasks, request.nodes));
  request.nodes = request.tasks;
}

}  // namespace

std::vector<Slots> all_slots(const Allocation& allocation) {
  std::vector<Slots> all;
  for (std::uint32_t cpus : allocation.cpus) {
    Slots& slots = all.emplace_back(
        Slots{std::vector<std::uint32_t>(cpus), std::vector<std::uint32_t>(allocation.gpus)});
    std::iota(slots.cpus.begin(), slots.cpus.end(), 0);
    std::iota(slots.gpus.begin(), slots.gpus.end(), 0);
  }
  return all;
}

void complete_step_request(const Allocation& allocation, StepRequest& request) {
  complete_counts(allocation, request);
  auto fits = [&] {
    return !choose_nodes(find_candidates(allocation, request, all_slots(allocation)), request).empty();
  };
  if (request.cpus_per_task == 0) {
    request.cpus_per_task = std::max(request.job_cpus_per_task, 1U);
    if (!fits()) request.cpus_per_task = 1;
  }
  if (fits()) return;
  throw_invalid(
      "the step needs --ntasks={} with --cpus-per-task={} on --nodes={} with {} GPUs each, but the job's "
      "nodes have {} "
      "CPUs and {} GPUs each",
      request.tasks, request.cpus_per_task, request.nodes,
      gpus_of_node(allocation, request, (request.tasks + request.nodes - 1) / request.nodes),
      slurm::compress_counts(allocation.cpus), allocation.gpus);
}

std::optional<StepPlan> plan_step(const Allocation& allocation, const StepRequest& request,
                                  const std::vector<Slots>& free) {
  std::vector<Candidate> nodes = choose_nodes(find_candidates(allocation, request, free), request);
  if (nodes.empty()) return std::nullopt;
  StepPlan plan(nodes.size());
  std::uint32_t next = 0;
  for (std::size_t at = 0; next < request.tasks; at = (at + 1) % nodes.size()) {
    if (plan[at].tasks.size() < nodes[at].capacity) plan[at].tasks.push_back({next++, {}});
  }
  next = 0;
  for (std::size_t at = 0; at < nodes.size(); ++at) {
    plan[at].rank = nodes[at].rank;
    assign_slots(allocation, request, free[nodes[at].rank], plan[at]);
    if (request.is_cyclic) continue;
    for (StepTask& task : plan[at].tasks) task.id = next++;
  }
  return plan;
}

}  // namespace troupe::tools
