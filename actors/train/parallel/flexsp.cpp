#include "troupe/flexsp.h"
#include "actors/support/checked.h"

#include <algorithm>
#include <bit>
#include <limits>
#include <numeric>
#include <span>

namespace troupe::train {
namespace {

using Partition = std::vector<std::uint32_t>;  // Group sizes in descending order, which aligns the groups.
constexpr double kNever = std::numeric_limits<double>::infinity();
constexpr double kMaxCost = 1e12;

struct Sequence {
  std::int64_t length = 0;
  std::uint32_t index = 0;
};
using Sequences = std::span<const Sequence>;

double compute_ms(const SequenceCostModel& costs, std::int64_t length) {
  auto tokens = static_cast<double>(length);
  return (costs.quadratic_ms * tokens + costs.linear_ms) * tokens;
}

// Also checks that the longest sequence fits.
std::vector<Sequence> longest_first(const std::vector<std::int64_t>& lengths, std::uint32_t largest_group,
                                    const SequenceCostModel& costs) {
  std::vector<Sequence> sequences;
  sequences.reserve(lengths.size());
  for (std::uint32_t i = 0; i < lengths.size(); ++i) sequences.push_back({lengths[i], i});
  std::ranges::stable_sort(sequences, std::greater<>(), &Sequence::length);
  if (!sequences.empty() && sequences.front().length > largest_group * costs.tokens_per_rank)
    throw_invalid(
        "a sequence of {} tokens does not fit into the largest group, whose {} ranks "
        "hold {} tokens each",
        sequences.front().length, largest_group, costs.tokens_per_rank);
  return sequences;
}

void add_partitions(std::span<const std::uint32_t> sizes, std::uint32_t ranks, Partition& prefix,
                    std::vector<Partition>& all) {
  if (ranks == 0) all.push_back(prefix);
  for (std::size_t i = 0; i < sizes.size() && ranks > 0; ++i) {
    if (sizes[i] > ranks) continue;
    prefix.push_back(sizes[i]);
    add_partitions(sizes.subspan(i), ranks - sizes[i], prefix, all);
    prefix.pop_back();
  }
}

// The number of partitions grows quickly, so groups below 1/32 of the ranks all get the same size.
std::vector<Partition> list_partitions(std::uint32_t ranks, const SequenceCostModel& costs) {
  std::vector<std::uint32_t> sizes;
  for (const auto& [size, ms] : costs.communication_ms) {
    if (size <= ranks) sizes.insert(sizes.begin(), size);
  }
  if (sizes.empty() || ranks % sizes.back() != 0 ||
      !std::ranges::all_of(sizes, std::has_single_bit<std::uint32_t>))
    throw_invalid(
        "the group sizes must be powers of two, and the smallest must divide the {} "
        "ranks",
        ranks);
  std::vector<std::uint32_t> small_sizes;
  while (sizes.size() > 1 && ranks / sizes.back() > 32) {
    small_sizes.push_back(sizes.back());
    sizes.pop_back();
  }
  std::uint32_t unit = sizes.back();
  std::vector<Partition> coarse;
  Partition prefix;
  add_partitions(sizes, ranks - ranks % unit, prefix, coarse);
  std::vector<Partition> all = ranks % unit == 0 ? coarse : std::vector<Partition>();
  for (std::uint32_t size : small_sizes) {
    for (Partition partition : coarse) {
      std::erase(partition, unit);
      std::uint32_t rest = ranks - std::reduce(partition.begin(), partition.end());
      if (rest == 0 || rest % size != 0) continue;
      partition.insert(partition.end(), rest / size, size);
      all.push_back(std::move(partition));
    }
  }
  return all;
}

// Gives each sequence to the group that finishes it first. Returns the time of the slowest group, or kNever
// if the sequences do not fit or take `limit` or longer. `choices` receives the group of each sequence.
double assign(Sequences sequences, const Partition& partition, const SequenceCostModel& costs, double limit,
              std::vector<std::size_t>& choices) {
  struct Load {
    double ms, share, communication_ms;
    std::int64_t free_tokens;
  };
  std::vector<Load> loads;
  loads.reserve(partition.size());
  for (std::uint32_t size : partition)
    loads.push_back({0, 1.0 / size, costs.communication_ms.at(size), size * costs.tokens_per_rank});
  choices.clear();
  double slowest = 0;
  for (const Sequence& sequence : sequences) {
    double work = compute_ms(costs, sequence.length);
    double earliest = kNever;
    std::size_t choice = 0;
    for (std::size_t i = 0; i < loads.size(); ++i) {
      const Load& load = loads[i];
      double end =
          load.ms + (work + load.communication_ms * static_cast<double>(sequence.length)) * load.share;
      if (end >= earliest || load.free_tokens < sequence.length) continue;
      earliest = end;
      choice = i;
    }
    if (earliest >= limit) return kNever;
    loads[choice].ms = earliest;
    loads[choice].free_tokens -= sequence.length;
    choices.push_back(choice);
    slowest = std::max(slowest, earliest);
  }
  return slowest;
}

void add_sequence(SequenceGroup& group, const Sequence& sequence, const SequenceCostModel& costs) {
  group.sequences.push_back(sequence.index);
  group.tokens += sequence.length;
  group.ms += (compute_ms(costs, sequence.length) +
               costs.communication_ms.at(group.ranks) * static_cast<double>(sequence.length)) /
              group.ranks;
}

struct Division {
  Sequences sequences;
  const Partition* partition = nullptr;
  double ms = kNever;
};

// The result has no partition if none holds the sequences in less than `limit`.
Division choose_partition(Sequences sequences, const std::vector<Partition>& partitions,
                          const SequenceCostModel& costs, double limit = kNever) {
  Division best{sequences};
  std::vector<std::size_t> choices;
  for (const Partition& partition : partitions) {
    if (double ms = assign(sequences, partition, costs, std::min(best.ms, limit), choices); ms < best.ms)
      best = {sequences, &partition, ms};
  }
  return best;
}

// Equal numbers of tokens are only a first guess, because groups of long sequences are often slower.
void improve_boundary(Division& first, Division& second, const std::vector<Partition>& partitions,
                      const SequenceCostModel& costs) {
  Sequences both(first.sequences.data(), first.sequences.size() + second.sequences.size());
  auto try_shift = [&](std::ptrdiff_t shift) {
    std::ptrdiff_t count = std::ssize(first.sequences) + shift;
    if (count < 1 || count >= std::ssize(both)) return false;
    double limit = first.ms + second.ms;
    Division left = choose_partition(both.first(static_cast<std::size_t>(count)), partitions, costs, limit);
    if (left.partition == nullptr) return false;
    Division right =
        choose_partition(both.subspan(left.sequences.size()), partitions, costs, limit - left.ms);
    if (right.partition == nullptr) return false;
    first = left;
    second = right;
    return true;
  };
  for (std::ptrdiff_t shift : {16, 4, 1}) {
    if (!try_shift(shift)) try_shift(-shift);
  }
}

void add_micro_batch(SequencePlan& plan, const Division& batch, const SequenceCostModel& costs) {
  std::vector<std::size_t> choices;
  assign(batch.sequences, *batch.partition, costs, kNever, choices);
  std::vector<SequenceGroup>& groups = plan.micro_batches.emplace_back();
  for (std::uint32_t size : *batch.partition)
    groups.push_back({groups.empty() ? 0 : groups.back().first_rank + groups.back().ranks, size});
  for (std::size_t i = 0; i < choices.size(); ++i)
    add_sequence(groups[choices[i]], batch.sequences[i], costs);
  plan.ms += batch.ms + costs.constant_ms;
}

std::vector<Sequences> cut_at(Sequences sequences, std::int64_t max_tokens) {
  std::vector<Sequences> parts;
  while (!sequences.empty()) {
    std::size_t count = 1;
    for (std::int64_t tokens = sequences.front().length; count < sequences.size(); ++count) {
      tokens += sequences[count].length;
      if (tokens > max_tokens) break;
    }
    parts.push_back(sequences.first(count));
    sequences = sequences.subspan(count);
  }
  return parts;
}

// Returns at most `count` contiguous parts, of which the largest has as few tokens as possible.
std::vector<Sequences> cut_into(Sequences sequences, std::int64_t tokens, std::int64_t count) {
  std::int64_t low = 0;
  for (std::int64_t high = tokens; low < high;) {
    std::int64_t middle = std::midpoint(low, high);
    if (std::ssize(cut_at(sequences, middle)) <= count)
      high = middle;
    else
      low = middle + 1;
  }
  return cut_at(sequences, low);
}

}  // namespace

SequencePlan plan_flexible_groups(const std::vector<std::int64_t>& lengths, std::uint32_t ranks,
                                  const SequenceCostModel& costs) {
  constexpr int kCountsTried = 5;
  double sum = costs.quadratic_ms + costs.linear_ms + costs.constant_ms;
  for (const auto& [size, ms] : costs.communication_ms) sum += ms;
  if (!(sum < kMaxCost)) throw_invalid("the costs must add up to less than {} ms, got {}", kMaxCost, sum);
  std::vector<Partition> partitions = list_partitions(ranks, costs);
  std::vector<Sequence> sequences = longest_first(lengths, partitions.front().front(), costs);
  std::int64_t tokens = std::reduce(lengths.begin(), lengths.end());
  std::int64_t capacity = std::max<std::int64_t>(ranks * costs.tokens_per_rank, 1);
  std::int64_t fewest = std::max<std::int64_t>((tokens + capacity - 1) / capacity, 1);
  std::vector<Division> best;
  double best_ms = kNever;
  // With one micro-batch for each sequence, a plan exists.
  for (std::int64_t count = fewest; best_ms == kNever || count < fewest + kCountsTried; ++count) {
    std::vector<Sequences> parts = cut_into(sequences, tokens, count);
    std::vector<Division> batches;
    double ms = static_cast<double>(parts.size()) * costs.constant_ms;
    for (std::size_t i = 0; i < parts.size() && ms < best_ms; ++i)
      ms += batches.emplace_back(choose_partition(parts[i], partitions, costs, best_ms - ms)).ms;
    if (ms >= best_ms) continue;
    best = std::move(batches);
    best_ms = ms;
  }
  for (std::size_t i = 0; i + 1 < best.size(); ++i) improve_boundary(best[i], best[i + 1], partitions, costs);
  SequencePlan plan;
  for (const Division& batch : best) add_micro_batch(plan, batch, costs);
  return plan;
}

SequencePlan plan_static_groups(const std::vector<std::int64_t>& lengths, std::uint32_t ranks,
                                const SequenceCostModel& costs) {
  if (!costs.communication_ms.contains(ranks))
    throw_invalid("the cost model must have the bandwidth of a group of all {} ranks", ranks);
  auto capacity = static_cast<std::int64_t>(0.9 * static_cast<double>(ranks * costs.tokens_per_rank));
  SequencePlan plan;
  for (const Sequence& sequence : longest_first(lengths, ranks, costs)) {
    SequenceGroup* fullest = nullptr;
    for (std::vector<SequenceGroup>& groups : plan.micro_batches) {
      SequenceGroup& group = groups.front();
      if (group.tokens + sequence.length <= capacity &&
          (fullest == nullptr || group.tokens > fullest->tokens))
        fullest = &group;
    }
    if (fullest == nullptr) fullest = &plan.micro_batches.emplace_back(1, SequenceGroup{0, ranks}).front();
    add_sequence(*fullest, sequence, costs);
  }
  for (const std::vector<SequenceGroup>& groups : plan.micro_batches)
    plan.ms += groups.front().ms + costs.constant_ms;
  return plan;
}

}  // namespace troupe::train
