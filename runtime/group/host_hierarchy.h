// An all-reduce that reduces within each host first, so that less data crosses the network.
//
// Owner: the host path. Thread: the communicator's.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "runtime/group/data_path.h"
#include "runtime/group/mesh.h"

namespace troupe {

class HostHierarchy {
 public:
  // Returns this rank's description for its peers: its host, and whether it has opted in for floating point.
  static std::string describe_rank(const std::string& host);
  // Returns nothing unless there are several hosts with the same number of ranks, which is at least two.
  static std::optional<HostHierarchy> of(const std::vector<std::string>& descriptions, int rank);

  // The order of a floating-point sum would depend on the placement, so all ranks must have opted in.
  bool applies_to(DType dtype, std::size_t bytes) const;
  // Works in place on `plan.out`. Returns false if the mesh has failed.
  bool all_reduce(Mesh& mesh, const Plan& plan, std::int64_t count) const;

 private:
  std::vector<int> local_ranks_, remote_ranks_;  // The latter has one rank of each host.
  int local_index_ = 0, host_index_ = 0;
  bool allows_floats_ = true;
};

}  // namespace troupe
