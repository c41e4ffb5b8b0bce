#include "actors/data/steps/partition.h"

#include <algorithm>
#include <numeric>

#include "actors/data/read/record_json.h"
#include "actors/data/steps/table_steps.h"
#include "troupe/order.h"

namespace troupe::data {
namespace {

// Returns the rows of each partition. The boundaries are sorted along with the rows, so that one comparison
// serves all types.
std::vector<std::vector<std::size_t>> divide_at_boundaries(const RowSet& rows,
                                                           const Partitioning& partitioning,
                                                           const Record& settings) {
  RowSet boundaries(rows.is_plain());
  boundaries.add_stored(partitioning.boundaries);
  std::vector<std::size_t> before, after;
  for (std::size_t i = 0; i < boundaries.size(); ++i)
    (i < partitioning.earlier.size() && partitioning.earlier[i] != 0 ? before : after).push_back(i);
  RowSet all = boundaries.pick(before);
  all.add(rows);
  all.add(boundaries.pick(after));
  std::vector<std::vector<std::size_t>> partitions(1);
  for (std::size_t index : sorted_order(all, settings)) {
    if (index < before.size() || index >= before.size() + rows.size())
      partitions.emplace_back();
    else
      partitions.back().push_back(index - before.size());
  }
  return partitions;
}

}  // namespace

std::uint64_t random_key(std::uint64_t seed, std::uint64_t position) {
  return order::mix(order::mix(seed, 2), position);
}

RowSet with_random_keys(RowSet rows, const Keying& keying) {
  std::vector<std::size_t> kept;
  for (std::size_t i = 0; i < rows.size(); ++i) {
    rows.set_key(i, random_key(keying.seed, keying.first_position + i));
    if (rows.tag(i).key <= keying.max_key) kept.push_back(i);
  }
  return rows.pick(kept);
}

std::string sample_keys(const RowSet& rows, const Record& settings) {
  constexpr std::size_t kSamples = 16;
  const std::size_t count = std::min(kSamples, rows.size());
  std::vector<std::size_t> picked;
  // Even steps could meet the same value of a periodic column each time.
  for (std::size_t i = 0; i < count; ++i)
    picked.push_back(i * rows.size() / count + random_key(rows.size(), i) % (rows.size() / count));
  return sort_keys_of(rows.pick(picked), settings).encode();
}

std::vector<ObjectSlice<char>> partition_rows(const RowSet& rows, const Partitioning& partitioning,
                                              const std::string& order) {
  std::vector<std::vector<std::size_t>> partitions(partitioning.count);
  if (order.empty() || partitioning.count == 1) {
    const std::uint64_t width = partitioning.max_key / partitioning.count;
    for (std::size_t i = 0; i < rows.size(); ++i)
      if (std::uint64_t key = rows.tag(i).key; key <= partitioning.max_key)
        partitions[std::min(key / std::max<std::uint64_t>(width, 1), partitioning.count - 1)].push_back(i);
  } else {
    partitions = divide_at_boundaries(rows, partitioning, parse_json(order));
  }
  std::vector<std::size_t> all, counts;
  for (const std::vector<std::size_t>& partition : partitions) {
    all.insert(all.end(), partition.begin(), partition.end());
    if (!partition.empty()) counts.push_back(partition.size());
  }
  std::vector<RowSet> blocks = all.empty() ? std::vector<RowSet>() : rows.pick(all).compact(counts, false);
  std::vector<std::string> encoded(partitions.size());
  std::vector<std::span<const std::byte>> parts;
  for (std::size_t i = 0, next = 0; i < partitions.size(); ++i) {
    if (!partitions[i].empty()) encoded[i] = std::exchange(blocks[next++], RowSet(true)).encode();
    parts.push_back(std::as_bytes(std::span(encoded[i])));
  }
  std::vector<troupe::detail::Slice> slices = troupe::detail::store_slices(parts, kObjectPatience);
  return std::vector<ObjectSlice<char>>(slices.begin(), slices.end());
}

RowSet order_partition(const RowSet& rows, const std::string& order) {
  std::vector<std::size_t> indices(rows.size());
  if (order.empty()) {
    std::iota(indices.begin(), indices.end(), std::size_t{0});
    std::ranges::stable_sort(indices, {}, [&](std::size_t row) { return rows.tag(row).key; });
  } else {
    indices = sorted_order(rows, parse_json(order));
  }
  return rows.pick(indices);
}

}  // namespace troupe::data
