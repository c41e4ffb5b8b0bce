// How ranks come to stand at one step with one state.
#include <fmt/core.h>

#include <algorithm>
#include <bit>
#include <optional>
#include <span>

#include "actors/train/checkpoint/checkpoints.h"
#include "actors/train/checkpoint/chunk.h"
#include "actors/train/plan/vote.h"
#include "actors/train/rank/rank.h"
#include "troupe/errors.h"

namespace troupe::train {

Formed Rank::join(const Group& group, const Formation& formation) {
  if (!state_) return {0, "a rank was restarted"};
  try {
    sums_.reset();
    group_ = group;
    ranks_ = formation.ranks;
    rank_ = 0;
    usual_loss_ = 0;
    passed_over_ = 0;
    if (ranks_ > 1) {
      group_.join().get();
      rank_ = static_cast<std::uint32_t>(group_.rank());
    }
    if (formation.goes_back) forget();
    if (rank_ == 0) load_checkpoint();
    if (ranks_ > 1) agree();
    state_->position = std::max(state_->position, formation.position);
    sums_ = std::make_unique<Sums>(group_, rank_, ranks_, *state_, settings_);
    return {state_->steps, {}, state_->loss};
  } catch (const Failure& failure) {
    if (ranks_ > 1) group_.leave();  // the others need not wait
    return {0, failure.what()};
  }
}

// What it has is bad: the first rank begins with the last checkpoint, or anew, and the others follow it.
void Rank::forget() {
  is_whole_ = rank_ == 0;
  if (rank_ != 0) return;
  model_.reset();
  prepare();
}

// The ranks tell each other how far they are, and all take over one state.
void Rank::agree() {
  auto own = Tensor::from(std::vector<std::int64_t>{
      static_cast<std::int64_t>(state_->steps), static_cast<std::int64_t>(state_->digest()),
      is_whole_ ? 1 : 0, static_cast<std::int64_t>(state_->position),
      std::bit_cast<std::int64_t>(state_->loss)});
  auto all = Tensor::zeros(DType::i64, {ranks_, own.numel()});
  group_.all_gather(own, all).get();
  std::vector<Vote> votes;
  auto said = all.view<std::int64_t, 2>();
  for (std::uint32_t rank = 0; rank < ranks_; ++rank)
    votes.push_back({static_cast<std::uint64_t>(said(rank, 0)), static_cast<std::uint64_t>(said(rank, 1)),
                     said(rank, 2) != 0});
  auto chosen = choose(votes);
  if (!chosen) {
    model_.reset();  // the next time it begins with the last checkpoint, or anew
    throw_failure(Error(ErrorKind::mismatch, "the parameters diverged between ranks"));
  }
  const Vote &own_vote = votes[rank_], &best = votes[*chosen];
  // Until all has come; who has the same already stays whole.
  is_whole_ = own_vote.is_whole && own_vote.step == best.step && own_vote.digest == best.digest;
  for (const Parameter& part : state_->everything())
    group_.broadcast(part.value, static_cast<int>(*chosen)).get();
  state_->changed();
  state_->steps = votes[*chosen].step;
  state_->position = static_cast<std::uint64_t>(said(*chosen, 3));
  state_->loss = std::bit_cast<double>(said(*chosen, 4));
  is_whole_ = true;
}

Handover Rank::hand_over() const {
  if (!model_ || !is_whole_) return {};
  return {state_->steps, state_->position, state_->loss, snapshot_of(state_->everything())};
}

bool Rank::take_over(const Handover& given) {
  expect_state();
  if (is_whole_ && state_->steps >= given.step) return false;
  std::vector<Parameter> found = read(given.tensors);
  for (std::size_t i = 0; i < found.size(); ++i) state_->everything().at(i).value.copy_from(found[i].value);
  state_->changed();
  state_->steps = given.step;
  state_->position = given.position;
  state_->loss = given.loss;
  return is_whole_ = true;
}

// False: there are some, and none can be read.
bool Rank::load_checkpoint() {
  if (settings_.folder.empty()) return true;
  Checkpoints checkpoints(settings_.folder);
  bool is_loaded = checkpoints.load_newest([&](const Manifest& manifest) {
    if (!is_whole_ || manifest.step > state_->steps) load(manifest, checkpoints.blobs());
  });
  return is_loaded || !checkpoints.has_seen_any();
}

void Rank::expect_own(const Manifest& manifest) const {
  const auto& tensors = state_->everything();
  bool is_own = manifest.tensors.size() == tensors.size();
  for (std::size_t i = 0; is_own && i < tensors.size(); ++i)
    is_own = manifest.tensors[i].name == tensors[i].name &&
             manifest.tensors[i].shape == shape_of(tensors[i].value);
  if (!is_own)
    throw_failure(Error(
        ErrorKind::invalid_argument,
        fmt::format(
            "{} contains checkpoints of a different model or optimizer; use a different checkpoint_dir()",
            settings_.folder)));
}

bool Rank::resume() {
  expect_state();
  if (settings_.folder.empty()) return true;
  std::optional<Manifest> newest;
  Checkpoints(settings_.folder).load_newest([&](const Manifest& found) { newest = found; });
  if (newest) expect_own(*newest);
  if (!load_checkpoint())  // to begin anew would remove them
    throw_failure(Error(ErrorKind::mismatch,
                        fmt::format("none of the checkpoints in {} can be read; restore the files, or use a "
                                    "different checkpoint_dir() to train from scratch",
                                    settings_.folder)));
  return true;
}

// All of it or nothing.
void Rank::load(const Manifest& manifest, Blobs& blobs) {
  const auto& tensors = state_->everything();
  expect_own(manifest);
  std::vector<Parameter> found;
  for (std::size_t i = 0; i < tensors.size(); ++i) {
    const StoredTensor& stored = manifest.tensors[i];
    found.push_back({stored.name, Tensor::empty(DType::f32, tensors[i].value.shape())});
    std::span<float> to = found.back().value.span<float>();
    for (const std::string& chunk : stored.chunks) {
      auto part = to.first(std::min(to.size(), kChunk));
      if (!unpack(blobs.read(chunk), part))
        throw_failure(Error(ErrorKind::mismatch,
                            fmt::format("blob {} is not a valid chunk of tensor {}", chunk, stored.name)));
      to = to.subspan(part.size());
    }
  }
  if (State::digest(std::span(found).first(state_->parameters().size())) != manifest.digest)
    throw_failure(Error(ErrorKind::mismatch, "the parameters do not match the checkpoint's checksum"));
  take_over({manifest.step, manifest.position, manifest.loss, {std::move(found), {}}});
}

}  // namespace troupe::train
