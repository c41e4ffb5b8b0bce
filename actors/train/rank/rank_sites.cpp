// The methods of a rank that average its parameters with other sites.

#include <algorithm>
#include <deque>

#include "actors/support/checked.h"
#include "actors/train/checkpoint/checkpoint_reader.h"
#include "actors/train/checkpoint/checkpoints.h"
#include "actors/train/rank/call_result.h"
#include "actors/train/rank/rank.h"
#include "actors/train/rank/redistribute.h"

namespace troupe::train {
namespace {

void check_same_parameters(const std::vector<StateTensor>& tensors, const TensorSource& site,
                           const std::string& directory) {
  TensorSource::Shapes own;
  for (const StateTensor& tensor : tensors) {
    if (tensor.role == TensorRole::parameter) own[tensor.name] = tensor.shape;
  }
  if (own != site.shapes())
    throw_invalid("{} has the parameters of a different model; all sites must train the same model",
                  directory);
}

}  // namespace

std::vector<Slice> Rank::share_of_parameters() const {
  std::vector<Slice> slices = share();
  std::erase_if(slices, [&](const Slice& slice) {
    return engine_->tensors()[slice.tensor].role != TensorRole::parameter;
  });
  return slices;
}

WrittenPart Rank::publish(const std::string& directory) {
  if (!has_state_ || !is_connected_) throw RankRestarted();
  Saver saver(directory);
  saver.begin({}, engine_->tensors(), share_of_parameters(),
              [&](const Slice& chunk, void* memory) { engine_->read(chunk, memory); });
  return saver.take(true).value();
}

Report Rank::load_mean(const std::vector<std::string>& manifest_blobs) {
  return together([&](Report&) {
    const std::vector<StateTensor>& tensors = engine_->tensors();
    std::deque<Blobs> stores;
    std::deque<CheckpointReader> sites;
    for (std::uint32_t site = 0; site < manifest_blobs.size(); ++site) {
      std::string directory = site_directory(settings_.local_sgd.value().exchange_dir, site);
      Blobs& blobs = stores.emplace_back(directory);
      sites.emplace_back(Manifest::parse(blobs.read(manifest_blobs[site])), blobs, false);
      check_same_parameters(tensors, sites.back(), directory);
    }
    has_state_ = false;
    for (const Slice& slice : share_of_parameters()) {
      const StateTensor& tensor = tensors[slice.tensor];
      // All sites add in the same order, so that their results are bitwise identical.
      std::vector<double> mean(static_cast<std::size_t>(slice.count));
      for (CheckpointReader& site : sites) {
        Tensor values =
            site.read_in_blocks(tensor.name, tensor.column_bounds, slice.offset, slice.count).to(DType::f64);
        std::ranges::transform(mean, values.span<const double>(), mean.begin(), std::plus<>());
      }
      for (double& value : mean) value /= static_cast<double>(sites.size());
      engine_->write(slice, Tensor::from(std::move(mean)).to(tensor.dtype).data());
    }
  });
}

Report Rank::share_mean() {
  return together([&](Report&) {
    const std::vector<StateTensor>& tensors = engine_->tensors();
    std::vector<Slice> held = share_of_parameters();
    std::ranges::copy_if(engine_->slices(), std::back_inserter(held), [&](const Slice& slice) {
      return tensors[slice.tensor].role != TensorRole::parameter;
    });
    redistribute(*engine_, topology_, held, false);
    has_state_ = true;
  });
}

}  // namespace troupe::train
