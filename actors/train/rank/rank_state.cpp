// The methods of a rank that export and replace its state.
#include <algorithm>

#include "actors/train/checkpoint/checkpoint_reader.h"
#include "actors/train/checkpoint/checkpoints.h"
#include "actors/train/checkpoint/mapped_weights.h"
#include "actors/train/rank/call_result.h"
#include "actors/train/rank/rank.h"
#include "actors/train/rank/redistribute.h"

namespace troupe::train {

RankShards Rank::holding() {
  if (!engine_ || !has_state_) return {};
  RankShards holding{true, cursor_, shard_, shards_, engine_->checksums(), engine_->slices()};
  const std::vector<StateTensor>& all = engine_->tensors();
  for (std::uint32_t i = 0; i < all.size(); ++i) {
    if (all[i].role == TensorRole::constant)
      holding.slices.push_back({i, 0, detail::element_count(all[i].shape)});
  }
  return holding;
}

Tensor Rank::read(const std::vector<Slice>& slices) {
  if (!has_state_) throw RankRestarted();
  Tensor bytes =
      Tensor::empty(DType::u8, {static_cast<std::int64_t>(byte_count(engine().tensors(), slices))});
  auto* next = static_cast<std::byte*>(bytes.data());
  for (const Slice& slice : slices) {
    engine_->read(slice, next);
    next += byte_count(engine_->tensors(), {&slice, 1});
  }
  return bytes;
}

std::size_t Rank::write(const std::vector<Slice>& slices, const Tensor& bytes) {
  if (!is_connected_) throw RankRestarted();
  const auto* next = static_cast<const std::byte*>(bytes.data());
  for (const Slice& slice : slices) {
    engine_->write(slice, next);
    next += byte_count(engine_->tensors(), {&slice, 1});
  }
  return bytes.nbytes();
}

std::vector<Slice> Rank::share() const { return share_of(engine_->slices(), engine_->copies()); }

Report Rank::reconstruct() {
  return together([&](Report&) {
    if (is_unused_) return;
    construct();
    engine_->connect(topology_);
  });
}

Report Rank::initialize() {
  return together([&](Report&) {
    has_state_ = false;
    is_unused_ = false;
    engine_->initialize();
    shard_ = topology_.shard;
    shards_ = topology_.shards;
  });
}

std::vector<Slice> Rank::allocate() {
  if (!is_connected_) throw RankRestarted();
  has_state_ = false;
  is_unused_ = false;
  engine_->allocate();
  shard_ = topology_.shard;
  shards_ = topology_.shards;
  return share();
}

// Tensors that the source lacks keep their values.
void Rank::load_share(TensorSource& source) {
  for (const Slice& slice : allocate()) {
    const StateTensor& tensor = engine_->tensors()[slice.tensor];
    std::vector<std::string> names = tensor.aliases;
    names.insert(names.begin(), tensor.name);
    auto name = std::ranges::find_if(
        names, [&](const std::string& candidate) { return source.shapes().contains(candidate); });
    if (name != names.end())
      engine_->write(slice, source.read_in_blocks(*name, tensor.column_bounds, slice.offset, slice.count)
                                .to(tensor.dtype)
                                .data());
  }
}

std::string Rank::load_checkpoint(const std::string& manifest_text) {
  try {
    Blobs blobs(settings_.folder);
    Manifest manifest = Manifest::parse(manifest_text);
    CheckpointReader reader(manifest, blobs, settings_.uses_torch_engine);
    load_share(reader);
    // In format 1, every parameter has taken part in every step.
    for (const Slice& slice : share()) {
      if (manifest.is_sharded || engine_->tensors()[slice.tensor].name != detail::kStepCounts) continue;
      std::vector<std::uint64_t> counts(static_cast<std::size_t>(slice.count), manifest.step);
      engine_->write(slice, counts.data());
    }
    return {};
  } catch (const Failure& failure) {
    if (is_fatal_read_error(failure)) throw;
    return failure.what();
  }
}

Report Rank::load_initial_weights(const detail::WeightMap& map) {
  return together([&](Report&) {
    MappedWeights weights(map);
    load_share(weights);
  });
}

Report Rank::adopt(const Cursor& cursor, Held held) {
  return together([&](Report& report) {
    std::vector<Slice> slices;
    if (held != Held::nothing) slices = held == Held::all ? engine_->slices() : share();
    bool changes_shard = shard_ != topology_.shard || shards_ != topology_.shards;
    has_state_ = has_state_ && held == Held::all && !changes_shard;
    is_unused_ = false;
    shard_ = topology_.shard;
    shards_ = topology_.shards;
    redistribute(*engine_, topology_, slices, changes_shard);
    cursor_ = cursor;
    has_state_ = true;
    if (!settings_.uses_torch_engine) report.checksum = engine_->checksums().replicated;
  });
}

}  // namespace troupe::train
