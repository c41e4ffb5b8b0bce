#include "runtime/group/host_hierarchy.h"

#include <algorithm>
#include <cstdlib>
#include <map>
#include <string_view>

#include "runtime/group/ring.h"

namespace troupe {

std::string HostHierarchy::describe_rank(const std::string& host) {
  const char* algorithm = std::getenv("TROUPE_GROUP_ALGORITHM");
  return (algorithm != nullptr && std::string_view(algorithm) == "hierarchical" ? "+" : "-") + host;
}

std::optional<HostHierarchy> HostHierarchy::of(const std::vector<std::string>& descriptions, int rank) {
  HostHierarchy hierarchy;
  std::map<std::string, std::vector<int>> hosts;
  for (std::size_t i = 0; i < descriptions.size(); ++i) {
    if (descriptions[i].empty()) return std::nullopt;
    hierarchy.allows_floats_ &= descriptions[i].front() == '+';
    hosts[descriptions[i].substr(1)].push_back(static_cast<int>(i));
  }
  hierarchy.local_ranks_ = hosts.at(descriptions.at(static_cast<std::size_t>(rank)).substr(1));
  const std::vector<int>& local = hierarchy.local_ranks_;
  if (hosts.size() < 2 || local.size() < 2) return std::nullopt;
  hierarchy.local_index_ = static_cast<int>(std::ranges::find(local, rank) - local.begin());
  std::vector<int>& remote = hierarchy.remote_ranks_;
  for (const auto& host : hosts) {
    if (host.second.size() != local.size()) return std::nullopt;
    remote.push_back(host.second[static_cast<std::size_t>(hierarchy.local_index_)]);
  }
  std::ranges::sort(remote);
  hierarchy.host_index_ = static_cast<int>(std::ranges::find(remote, rank) - remote.begin());
  return hierarchy;
}

bool HostHierarchy::applies_to(DType dtype, std::size_t bytes) const {
  constexpr std::size_t kMinBytes = std::size_t{1} << 20;
  // The ring sums 16-bit floats in f32 and rounds once, which two stages cannot do.
  if (bytes < kMinBytes || dtype == DType::f16 || dtype == DType::bf16) return false;
  return allows_floats_ || !is_floating(dtype);
}

bool HostHierarchy::all_reduce(Mesh& mesh, const Plan& plan, std::int64_t count) const {
  std::size_t width = size_of(plan.dtype);
  auto local_size = static_cast<int>(local_ranks_.size());
  auto hosts = static_cast<int>(remote_ranks_.size());
  Ring within{mesh,        local_index_, local_size,
              plan.tag,    plan.out,     even_bounds(count, width, local_size),
              local_ranks_};
  std::size_t begin = within.bounds[static_cast<std::size_t>(local_index_)];
  std::size_t own_count = (within.bounds[static_cast<std::size_t>(local_index_) + 1] - begin) / width;
  Ring across{mesh,         host_index_,      hosts,
              plan.tag,     plan.out + begin, even_bounds(static_cast<std::int64_t>(own_count), width, hosts),
              remote_ranks_};
  bool averages = plan.operation->op == ReduceOp::average;
  ReduceOp op = averages ? ReduceOp::sum : plan.operation->op;
  if (!within.reduce_scatter(op, plan.dtype) || !across.reduce_scatter(op, plan.dtype) ||
      !across.all_gather())
    return false;
  if (averages) divide(plan.dtype, plan.out + begin, own_count, local_size * hosts);
  return within.all_gather();
}

}  // namespace troupe
