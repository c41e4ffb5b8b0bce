// The interface between a rank and the code that holds its tensors and computes its steps.
//
// An engine presents its state as named, row-major tensors, of which a rank holds slices. Checkpoints,
// recovery and the result use only this view, so they do not depend on the device or on the sharding.
//
// Owner: the rank, which destroys the engine before the model. Thread: the rank's. Errors: CollectiveError
// and ReplicaMismatch make the ranks form again. Any other exception fails the training.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <stdexcept>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "troupe/group.h"
#include "troupe/train.h"

namespace troupe::train::detail {

// A `constant` is only read for the result. It is neither saved nor copied between ranks.
enum class TensorRole : std::uint8_t { parameter, buffer, frozen, optimizer, constant };

struct StateTensor {
  std::string name;
  std::vector<std::int64_t> shape;
  DType dtype = DType::f32;
  TensorRole role = TensorRole::parameter;
  std::vector<std::string> aliases = {};  // The other names of a tied tensor.
  // Unless it is empty, this matrix is cut at these columns, and its elements are numbered block by block.
  std::vector<std::int64_t> column_bounds = {};
};

// A rank's position among the ranks that hold the same slices of a tensor.
struct Copy {
  std::uint32_t index = 0, count = 1;
};

std::int64_t element_count(const std::vector<std::int64_t>& shape);

// The optimizer's tensors. The torch engine appends "/" and the parameter's name to the moments.
inline constexpr const char* kFirstMoment = "optimizer/first";
inline constexpr const char* kSecondMoment = "optimizer/second";
inline constexpr const char* kStepCounts = "optimizer/steps";  // One count for each trainable parameter.

// Consecutive elements of the tensor with that index in Engine::tensors().
struct Slice {
  std::uint32_t tensor = 0;
  std::int64_t offset = 0, count = 0;
  bool operator==(const Slice&) const = default;
};

// Parameters of one kind have their gradients summed over the same groups. In a mesh with only the data
// dimension, all parameters have the default kind.
struct SharingKind {
  bool is_split = false, is_expert = false;
  std::set<std::uint32_t> pipeline_ranks = {};  // It is empty unless several of them hold the parameter.

  bool operator<(const SharingKind& other) const {
    return std::tie(is_split, is_expert, pipeline_ranks) <
           std::tie(other.is_split, other.is_expert, other.pipeline_ranks);
  }
};

// The ranks that hold a parameter form a grid. Those of a shard group hold one copy between them, and those
// of a replica group hold the same shard. Each list has a color for each rank.
struct SharingGroups {
  std::vector<std::uint32_t> shards, replicas;
};
// ZeRO shards along the data and context dimensions, among the ranks with the same entry in `zero_groups`.
SharingGroups sharing_groups(const ParallelLayout& layout, const std::vector<std::uint32_t>& zero_groups,
                             const SharingKind& kind);
// Numbers the distinct sets of slices from 0, and returns the number for each rank.
std::vector<std::uint32_t> shards_of_ranks(const ParallelLayout& layout,
                                           const std::vector<std::uint32_t>& zero_groups);

// The ranks form a mesh, which without Trainer::parallel() has only the data dimension. A group of one rank
// is Group().
struct Topology {
  // Returns the part of `all` that has this rank's color, given the colors of all ranks. The first call with
  // each division is collective, unless the division is trivial.
  const Group& subgroup(const std::vector<std::uint32_t>& colors) const;

  std::uint32_t rank = 0, ranks = 1;
  std::uint32_t shard = 0, shards = 1;           // See shards_of_ranks().
  std::vector<std::uint32_t> zero_groups = {0};  // See sharing_groups().
  Group control;                                 // All ranks, for CPU tensors.
  Group all;                                     // Over NCCL if the ranks have GPUs of their own.
  mutable std::map<std::vector<std::uint32_t>, Group> subgroups;
};

// The global batch of a step.
struct StepPlan {
  std::uint64_t seed = 0, dataset_size = 0;
  std::uint64_t step = 0, position = 0;  // The numbers of completed steps and of consumed samples.
  std::uint32_t size = 0;
};

// Returns part `piece` of `pieces` equal parts of the batch. It may have no samples.
Batch part_of_batch(const StepPlan& plan, std::uint32_t piece, std::uint32_t pieces);
// Returns a rank's micro-batches. The last ranks may get empty parts of a short batch.
std::vector<Batch> micro_batches_of(const StepPlan& plan, const Settings& settings, const Topology& topology);

// Returns a checksum of the samples, which does not depend on their order and adds up over batches.
std::uint64_t digest_of(const Batch& batch);

struct ParameterOptions {
  double lr_scale = 1, weight_decay = 0;
  bool operator==(const ParameterOptions&) const = default;
};
// Applies the parameter groups. Each element of `names` lists the names of one parameter. Throws
// InvalidArgument if a pattern matches nothing.
std::vector<ParameterOptions> options_of_parameters(const Settings& settings,
                                                    const std::vector<std::vector<std::string>>& names);

// Returns the settings while a rank constructs its model on this thread, and null otherwise.
const Settings* construction_settings();
// Returns the rank that is constructing its model on this thread. It is meaningful if the model is divided.
std::uint32_t construction_rank();

// Another rank has failed, or has not arrived in time.
class CollectiveError : public std::runtime_error {
 public:
  explicit CollectiveError(const Failure& cause)
      : std::runtime_error(cause.what()), is_timeout_(cause.kind() == ErrorKind::deadline_exceeded) {}
  bool is_timeout() const { return is_timeout_; }

 private:
  bool is_timeout_;
};

// Calls `function`, which uses a group, and converts its failure.
template <class Function>
auto communicate(Function function) {
  try {
    return function();
  } catch (const Failure& failure) {
    throw CollectiveError(failure);
  }
}

struct ReplicaMismatch : std::runtime_error {
  explicit ReplicaMismatch(std::uint64_t step)
      : std::runtime_error("the parameters diverged between ranks after step " + std::to_string(step)) {}
};

struct StepTotals {
  double loss = 0, weight = 0;  // Sums over all ranks.
  bool stops = false;           // Whether any rank wants to stop after this step.
  // Of this rank.
  double busy_seconds = 0;
  std::uint64_t samples = 0;
  Metrics values = {}, sums = {};
  // The sum of digest_of() over the samples that only this rank counts. Unknown with a flexible context.
  std::optional<std::uint64_t> sample_digest = std::nullopt;
};

struct Checksums {
  std::uint64_t replicated = 0;  // Equal on all ranks.
  std::uint64_t sharded = 0;     // Equal in a replica group.
  bool operator==(const Checksums&) const = default;
};

class Engine {
 public:
  Engine() = default;
  Engine(const Engine&) = delete;
  Engine& operator=(const Engine&) = delete;
  virtual ~Engine() = default;

  // Equal on all ranks, and constant.
  virtual const std::vector<StateTensor>& tensors() const = 0;
  virtual bool is_on_gpu() const = 0;

  // The topology stays valid until disconnect(), which is called after the rank has left its groups.
  virtual void connect(const Topology& topology) = 0;
  virtual void disconnect() = 0;
  // Collective. Gives every rank its slices of the values that rank 0 has constructed. On rank 0, and on all
  // ranks of a divided model, it must be the first use of the engine.
  virtual void initialize() = 0;
  // Lays out the state for the topology. The values are kept only if the rank's shard stays the same.
  virtual void allocate() = 0;

  // These require initialize() or allocate(). A slice may be part of one that slices() returns, and `memory`
  // is host memory with any alignment.
  virtual std::vector<Slice> slices() const = 0;
  virtual std::vector<Copy> copies() const = 0;  // It has an element for each tensor.
  virtual void read(const Slice& slice, void* memory) = 0;
  virtual void write(const Slice& slice, const void* memory) = 0;
  virtual void finish_writing() = 0;
  virtual Checksums checksums() = 0;

  // Collective. Computes and sums the gradients. `next` is the expected next step, for prefetching.
  virtual StepTotals compute(const StepPlan& plan, const std::optional<StepPlan>& next,
                             bool wants_to_stop) = 0;
  // Applies the gradients and returns their norm. If they are not finite, it changes and returns nothing.
  virtual std::optional<double> update(double lr) = 0;
  // Collective. Only the metrics of rank 0 count.
  virtual Metrics evaluate() = 0;
  // Collective. Calls `work` where and how evaluate() calls the model.
  virtual void infer(const std::function<void()>& work) = 0;

  // Returns the warnings for the user since the last call.
  std::vector<std::string> take_warnings() { return std::exchange(warnings_, {}); }

 protected:
  void warn(std::string text) { warnings_.push_back(std::move(text)); }

 private:
  std::vector<std::string> warnings_;
};

}  // namespace troupe::train::detail
