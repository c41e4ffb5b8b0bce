// The sums of all ranks' gradients of a step, and what they tell each other with them.
//
// Owner: the rank, for as long as a group of ranks is the same. Thread: its own. Errors: those of the group.
#pragma once

#include <functional>
#include <vector>

#include "actors/train/policy/tree.h"
#include "actors/train/rank/state.h"
#include "troupe/group.h"

namespace troupe::train {

// What each says in a step, and what all have said.
struct Contribution {
  double loss = 0;             // of its samples; then of all
  bool wants_to_stop = false;  // one of them
  std::uint64_t digest = 0;    // of the parameters that it began with
  bool all_agree = true;       // on that
};

class Sums {
 public:
  // `group` may be of nobody, for one rank.
  Sums(const Group& group, std::uint32_t rank, std::uint32_t ranks, const State& state,
       const Settings& settings);

  // Adds the gradients of a part of the batch to tensors shaped like the parameters; returns its loss. The
  // part is `piece` of `pieces`, equal ones in their order.
  struct Part {
    std::uint32_t piece = 0, pieces = 1;
  };
  using Compute = std::function<double(Part part, const std::vector<Tensor>& sums)>;

  // Computes this rank's share, and sums up all of them.
  Contribution run(const Compute& compute, Contribution own);
  // Of the last run, for all samples; with Averaging::server at the first rank alone.
  std::span<float> gradients() const { return total_.flat.span<float>().first(size_); }

 private:
  struct Buffer {
    Tensor flat;                 // the gradients, then what is said
    std::vector<Tensor> shaped;  // views of it
  };
  Buffer make(const State& state) const;
  void compute_node(const Compute& compute, Node node, std::size_t depth);
  void compute_all(const Compute& compute);
  void put(std::size_t row, std::span<const float> numbers);
  void exchange();

  const Group& group_;
  Settings settings_;
  std::size_t size_, width_;  // of the gradients; with what is said
  std::uint32_t rank_, ranks_;
  std::vector<Node> own_, all_;       // nodes of this rank; of all, in order
  std::vector<std::int64_t> slices_;  // of the numbers: where each rank's begins that it sums up; and the end
  std::vector<Buffer> buffers_;       // one for each level of the tree
  Buffer total_;
  Tensor out_, in_;  // what goes to the others, slice by slice, and what comes
};

}  // namespace troupe::train
