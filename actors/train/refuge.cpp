#include "actors/train/refuge.h"

#include <chrono>

#include "actors/train/answers.h"

namespace troupe::train {
namespace {

constexpr std::chrono::seconds kSignOfLife{5}, kHandingOver{60};
constexpr std::chrono::milliseconds kGlance{2};

}  // namespace

// One that has lost its place would not answer, and the others' notice runs: a small call tells who is there.
void Refuge::take_from_any(std::span<const Handle<Rank>> ranks) {
  std::vector<Future<RankView>> signs;
  signs.reserve(ranks.size());
  for (const auto& rank : ranks) signs.push_back(rank.call<&Rank::view>());
  auto end = std::chrono::steady_clock::now() + kSignOfLife;
  for (std::size_t i = 0, left = signs.size();
       left > 0 && is_empty() && std::chrono::steady_clock::now() < end; i = (i + 1) % signs.size()) {
    if (!signs[i].valid() || !signs[i].wait_for(kGlance)) continue;
    std::string problem;
    if (result_of(signs[i], problem)) take_from(ranks[i]);
    signs[i] = {};
    --left;
  }
}

void Refuge::take_from(const Handle<Rank>& rank) {
  try {
    auto asked = rank.call<&Rank::hand_over>();
    if (!asked.wait_for(kHandingOver)) return;
    Handover found = asked.get();
    found.tensors = {read(found.tensors), {}};  // objects would end with the rank
    kept_ = std::move(found);
  } catch (const Failure&) {
    // Another may have it; else the last checkpoint counts.
  }
}

void Refuge::offer_to(const Handle<Rank>& rank, std::string& problem) const {
  if (is_empty()) return;
  Handover given = kept_;
  given.tensors = snapshot_of(kept_.tensors.parameters);
  auto taken = rank.call<&Rank::take_over>(given);
  result_of(taken, problem);
}

}  // namespace troupe::train
