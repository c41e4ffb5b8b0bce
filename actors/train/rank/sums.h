// Sums the gradients of a step over all ranks, together with the loss and some control values.
//
// Owner: the rank, for the lifetime of one group. Thread: the rank's. Errors: those of the group.
#pragma once

#include <functional>
#include <vector>

#include "actors/train/policy/tree.h"
#include "actors/train/rank/state.h"
#include "troupe/group.h"

namespace troupe::train {

// The control values of one rank in a step, or their combination over all ranks.
struct Contribution {
  double loss = 0;             // Summed over the samples.
  bool wants_to_stop = false;  // True if any rank wants to stop.
  std::uint64_t digest = 0;    // The digest of the parameters before the step.
  bool all_agree = true;       // Whether all ranks have that digest.
};

class Sums {
 public:
  // With one rank, `group` may be empty.
  Sums(const Group& group, std::uint32_t rank, std::uint32_t ranks, const State& state,
       const Settings& settings);

  // Compute adds the gradients of one part of the batch to tensors with the parameters' shapes, and returns
  // its loss. The batch has `pieces` equal parts, of which `piece` is the index.
  struct Part {
    std::uint32_t piece = 0, pieces = 1;
  };
  using Compute = std::function<double(Part part, const std::vector<Tensor>& sums)>;

  // Computes this rank's share, and sums the shares of all ranks.
  Contribution run(const Compute& compute, Contribution own);
  // Returns the sums of the last run(). With Averaging::parameter_server, only rank 0 has them.
  std::span<float> gradients() const { return total_.flat.span<float>().first(size_); }

 private:
  struct Buffer {
    Tensor flat;                 // The gradients, followed by the Contribution.
    std::vector<Tensor> shaped;  // Views of `flat`.
  };
  Buffer make(const State& state) const;
  void compute_node(const Compute& compute, Node node, std::size_t depth);
  void compute_all(const Compute& compute);
  void put(std::size_t row, std::span<const float> numbers);
  void exchange();

  const Group& group_;
  Settings settings_;
  std::size_t size_, width_;  // The number of gradients, without and with the Contribution.
  std::uint32_t rank_, ranks_;
  std::vector<Node> own_, all_;       // The nodes of this rank and of all ranks, in order.
  std::vector<std::int64_t> slices_;  // The start of the slice that each rank sums, followed by the end.
  std::vector<Buffer> buffers_;       // One for each level of the tree.
  Buffer total_;
  Tensor out_, in_;  // The send and receive buffers, arranged by slice.
};

}  // namespace troupe::train
