#include "actors/data/records/record_stream.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "actors/data/curate/deduplicator.h"
#include "actors/data/read/record_json.h"
#include "actors/data/steps/record_work.h"
#include "actors/support/checked.h"

namespace troupe::data {
namespace {

class DigestSelection final : public RecordStream {
 public:
  DigestSelection(StreamPointer input, const detail::RecordStep& step, StepCounts counts)
      : input_(std::move(input)), counts_(counts) {
    if (step.kind == detail::RecordStepKind::deduplicate) {
      deduplicator_.emplace(std::vector{deduplication_rule(parse_json(step.settings))});
      return;
    }
    Record placement = parse_json(step.placement);
    fraction_ = placement.at("fraction");
    is_validation_ = placement.at("is_validation");
  }

  std::optional<Block> next() override {
    std::optional<Block> block = input_->next();
    if (!block) return std::nullopt;
    Block kept;
    kept.ends_file = block->ends_file;
    std::size_t width = deduplicator_ ? deduplicator_->width() : 1;
    for (std::size_t i = 0; i < block->ends.size(); ++i)
      if (is_selected(std::span(block->digests).subspan(i * width, width))) copy_record(*block, i, kept);
    std::size_t dropped = block->ends.size() - kept.ends.size();
    counts_->output -= dropped;
    if (deduplicator_) counts_.report_builder->report().duplicates += dropped;
    return kept;
  }

 private:
  bool is_selected(std::span<const Digest> digests) {
    if (deduplicator_) return deduplicator_->passes(digests);
    return (static_cast<double>(digests[0][0]) * 0x1p-64 < fraction_) == is_validation_;
  }

  StreamPointer input_;
  StepCounts counts_;
  std::optional<Deduplicator> deduplicator_;
  double fraction_ = 0;
  bool is_validation_ = false;
};

class FirstRecords final : public RecordStream {
 public:
  FirstRecords(StreamPointer input, std::uint64_t count, StepCounts counts)
      : input_(std::move(input)), left_(count), counts_(counts) {}

  std::optional<Block> next() override {
    std::optional<Block> block = input_ ? input_->next() : std::nullopt;
    if (!block) return std::nullopt;
    counts_->input += block->ends.size();
    if (block->ends.size() >= left_) {
      block->ends.resize(left_);
      block->origins.resize(left_);
      block->text.resize(block->ends.back());
      input_.reset();
    }
    left_ -= block->ends.size();
    counts_->output += block->ends.size();
    return block;
  }

 private:
  StreamPointer input_;
  std::uint64_t left_;
  StepCounts counts_;
};

class Mixture final : public RecordStream {
 public:
  Mixture(std::function<StreamPointer(std::size_t)> open, const std::vector<double>& weights, bool repeats,
          StepCounts counts)
      : open_(std::move(open)), repeats_(repeats), counts_(counts) {
    for (double weight : weights) inputs_.push_back({open_(inputs_.size()), weight});
  }

  std::optional<Block> next() override {
    if (inputs_.empty()) return std::nullopt;
    Block mixed;
    while (mixed.text.size() < kPart / 2) {
      // The next record comes from the input that is furthest behind its share.
      auto progress = [](const Input& input) {
        return (static_cast<double>(input.taken) + 0.5) / input.weight;
      };
      auto index =
          static_cast<std::size_t>(std::ranges::min_element(inputs_, {}, progress) - inputs_.begin());
      if (!advance(index)) {
        finish(index);
        break;
      }
      Input& input = inputs_[index];
      copy_record(input.block, input.at++, mixed);
      ++input.taken;
    }
    counts_->input += mixed.ends.size();
    counts_->output += mixed.ends.size();
    for (std::size_t i = 0; i < inputs_.size(); ++i) counts_->notes[share_note(i)] = inputs_[i].taken;
    return mixed;
  }

 private:
  struct Input {
    StreamPointer stream;
    double weight = 0;
    Block block;
    std::size_t at = 0;
    std::uint64_t taken = 0;
    bool has_run_out = false;
    Block all;  // A small input is repeated from memory.
  };

  static constexpr std::size_t kMaxRepeatedBytes = 16 << 20;

  static std::string share_note(std::size_t index) { return fmt::format("from input {}", index + 1); }

  // Returns false if the mixture ends.
  bool advance(std::size_t index) {
    Input& input = inputs_[index];
    while (input.at == input.block.ends.size()) {
      std::optional<Block> block = input.stream ? input.stream->next() : std::nullopt;
      input.at = 0;
      if (block) {
        input.block = std::move(*block);
        remember(input);
        continue;
      }
      if (input.taken == 0) throw_invalid("mix: input {} has no records", index + 1);
      input.has_run_out = true;
      if (!repeats_ || std::ranges::all_of(inputs_, &Input::has_run_out)) return false;
      bool is_small = input.all.text.size() <= kMaxRepeatedBytes;
      if (input.stream) input.block = is_small ? std::exchange(input.all, {}) : Block();
      input.stream = is_small ? nullptr : open_(index);
    }
    return true;
  }

  void remember(Input& input) const {
    for (std::size_t i = 0;
         repeats_ && i < input.block.ends.size() && input.all.text.size() <= kMaxRepeatedBytes; ++i)
      copy_record(input.block, i, input.all);
  }

  void finish(std::size_t last) {
    for (std::size_t i = 0; i < inputs_.size(); ++i) counts_->notes[share_note(i)] = inputs_[i].taken;
    if (!repeats_) {
      counts_->notes.erase(share_note(last));
      counts_->notes[share_note(last) + " until it ran out"] = inputs_[last].taken;
    }
    inputs_.clear();
  }

  std::function<StreamPointer(std::size_t)> open_;
  bool repeats_;
  StepCounts counts_;
  std::vector<Input> inputs_;
};

}  // namespace

StreamPointer select_by_digest(StreamPointer input, const detail::RecordStep& step, StepCounts counts) {
  return std::make_unique<DigestSelection>(std::move(input), step, counts);
}

StreamPointer take_first(StreamPointer input, std::uint64_t count, StepCounts counts) {
  return std::make_unique<FirstRecords>(std::move(input), count, counts);
}

StreamPointer mix_streams(std::function<StreamPointer(std::size_t)> open, const std::vector<double>& weights,
                          bool repeats, StepCounts counts) {
  return std::make_unique<Mixture>(std::move(open), weights, repeats, counts);
}

}  // namespace troupe::data
