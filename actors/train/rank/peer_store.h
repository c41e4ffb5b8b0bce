// An actor that keeps copies of the ranks' state in the memory of one node. It outlives the ranks there.
//
// Owner: PeerCheckpoints. It is never restarted, so an actor that responds still has its data.
#pragma once

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "actors/train/policy/shards.h"
#include "troupe/actor.h"
#include "troupe/handle.h"

namespace troupe::train {

class PeerStore {
 public:
  explicit PeerStore(std::vector<StateTensor> tensors) : tensors_(std::move(tensors)) {}

  // `bytes` has the slices, concatenated. Returns their size.
  std::size_t put(std::uint64_t copy_id, const std::vector<Slice>& slices, const Tensor& bytes);
  std::vector<Slice> slices(std::uint64_t copy_id) const;
  Tensor get(std::uint64_t copy_id,
             const std::vector<Slice>& slices) const;  // Throws if it lacks an element.
  void keep_only(std::uint64_t copy_id);

 private:
  struct Piece {
    Slice slice;
    Tensor bytes;
  };
  using Pieces = std::map<std::pair<std::uint32_t, std::int64_t>, Piece>;  // By tensor and end offset.

  std::vector<StateTensor> tensors_;
  std::map<std::uint64_t, Pieces> copies_;
};

}  // namespace troupe::train

template <>
inline constexpr auto troupe::actor<troupe::train::PeerStore> =
    troupe::describe<troupe::train::PeerStore>("troupe::train::PeerStore")
        .constructor<std::vector<troupe::train::StateTensor>>()
        .methods<&troupe::train::PeerStore::put, &troupe::train::PeerStore::slices,
                 &troupe::train::PeerStore::get, &troupe::train::PeerStore::keep_only>();

namespace troupe::train {

struct PeerSlices {
  Handle<PeerStore> store;
  std::vector<Slice> slices;
};

}  // namespace troupe::train
