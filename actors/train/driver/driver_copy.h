// A copy of the ranks' state in the driver's memory. It becomes the result, or bridges a preemption that has
// no checkpoint.
//
// Thread: the run's. The tensors are sent in messages of limited size, so no object store is needed. A method
// that loses a rank sets `problem`.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "actors/train/rank/rank.h"
#include "troupe/handle.h"

namespace troupe::train {

class DriverCopy {
 public:
  enum class Contents : std::uint8_t { state_dict, resumable_state };

  // Returns nothing unless the ranks that respond within a few seconds hold the whole state between them.
  static std::optional<DriverCopy> take(std::span<const Handle<Rank>> ranks,
                                        const std::vector<StateTensor>& tensors, const SourceRule& rule,
                                        Contents contents, std::string& problem);

  const Cursor& cursor() const { return cursor_; }
  // Writes the share that Rank::allocate() has returned.
  void give(const Handle<Rank>& rank, const std::vector<Slice>& share, std::string& problem) const;
  std::vector<Parameter> to_parameters() &&;

 private:
  void read(const Handle<Rank>& rank, const std::vector<Slice>& slices, std::string& problem);
  std::span<std::byte> bytes_of(const Slice& slice) const;

  std::vector<StateTensor> tensors_;
  std::vector<Tensor> values_;  // Undefined for the tensors that were not copied.
  Cursor cursor_;
};

}  // namespace troupe::train
