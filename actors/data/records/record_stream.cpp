#include "actors/data/records/record_stream.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "actors/data/curate/deduplicator.h"
#include "actors/data/read/record_json.h"
#include "actors/data/records/shared_pass.h"
#include "actors/data/steps/record_work.h"
#include "actors/support/checked.h"
#include "troupe/order.h"

namespace troupe::data {
namespace {

// Makes a stream of a function, which may hold what cannot be copied.
template <class Next>
class GeneratedStream final : public RecordStream {
 public:
  explicit GeneratedStream(Next next) : next_(std::move(next)) {}
  std::optional<Block> next() override { return next_(); }

 private:
  Next next_;
};

template <class Next>
StreamPointer generate(Next next) {
  return std::make_unique<GeneratedStream<Next>>(std::move(next));
}

Block block_of(Selection rows, bool ends_file = false) {
  Block block;
  block.rows = std::move(rows);
  block.ends_file = ends_file;
  return block;
}

Block counted(Block block, StepCounts counts) {
  counts->input += block.rows.rows;
  counts->output += block.rows.rows;
  return block;
}

// The texts or the tokens are moved to the front.
void remove_duplicate_texts(Block& block, Deduplicator& deduplicator, Report& report) {
  const bool has_tokens = block.text.empty();
  std::uint64_t begin = 0, to = 0;
  std::size_t left = 0, gone = 0;
  std::span<const Digest> digests = block.digests;
  for (std::size_t i = 0; i < block.ends.size(); ++i) {
    std::uint64_t end = block.ends[i];
    bool is_new = deduplicator.passes(digests.subspan(i * deduplicator.width(), deduplicator.width()));
    if (gone < block.left_out.size() && block.left_out[gone] == i) {
      ++gone;
    } else if (is_new) {
      auto move = [&](auto& all) {
        auto at = [&](std::uint64_t place) { return all.begin() + static_cast<std::ptrdiff_t>(place); };
        if (to < begin) std::copy(at(begin), at(end), at(to));
      };
      has_tokens ? move(block.tokens) : move(block.text);
      block.ends[left++] = to += end - begin;
    } else {
      ++report.duplicates;
    }
    begin = end;
  }
  block.ends.resize(left);
  has_tokens ? block.tokens.resize(to) : block.text.resize(to);
}

bool is_below(std::uint64_t hash, double fraction) {
  return fraction >= 1 || static_cast<double>(hash) * 0x1p-64 < fraction;
}

class SplitSelection final : public RecordStream {
 public:
  SplitSelection(StreamPointer input, const detail::RecordStep& step, StepCounts counts,
                 std::shared_ptr<SharedPass> shared, std::string key, std::unique_ptr<BlockQueue> copying)
      : input_(std::move(input)),
        counts_(counts),
        fraction_(parse_json(step.placement).at("fraction")),
        is_validation_(is_validation_side(step)),
        shared_(std::move(shared)),
        pass_{std::move(key)},
        copying_(std::move(copying)) {}

  std::optional<Block> next() override {
    std::optional<Block> block = input_->next();
    if (!block) {
      if (shared_) share();
      return std::nullopt;
    }
    auto side = [&](bool is_validation) {
      return rows_where(block->rows, [&](std::size_t i) {
        return is_below(block->digests[i][0], fraction_) == is_validation;
      });
    };
    if (shared_ && is_validation_) pass_.sides[0].push_back(side(false));
    // A copy lets the stores drop the training rows of the same block.
    if (Selection validation = shared_ ? side(true) : Selection(); validation.rows > 0) {
      while (!copying_->has_capacity()) pass_.sides[1].push_back(copying_->pop().rows);
      copying_->push({.rows = std::move(validation)});
    }
    Selection kept = side(is_validation_);
    counts_->output -= block->rows.rows - kept.rows;
    return block_of(std::move(kept), block->ends_file);
  }

 private:
  void share() {
    while (copying_->size() > 0) pass_.sides[1].push_back(copying_->pop().rows);
    pass_.history = counts_.report_builder->history();
    pass_.history.report.steps.resize(counts_.index + 1);
    pass_.history.report.tokens = 0;
    std::exchange(shared_, nullptr)
        ->set(std::make_shared<const Pass>(std::exchange(pass_, {})), is_validation_);
  }

  StreamPointer input_;
  StepCounts counts_;
  double fraction_;
  bool is_validation_;
  std::shared_ptr<SharedPass> shared_;
  Pass pass_;
  std::unique_ptr<BlockQueue> copying_;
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
    Selection mixed;
    while (2 * mixed.bytes < kPart && mixed.rows < kMaxMixedRows) {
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
      input.rows.move_to(&mixed, 1);
      ++input.taken;
    }
    for (std::size_t i = 0; i < inputs_.size(); ++i) counts_->notes[share_note(i)] = inputs_[i].taken;
    return counted(block_of(std::move(mixed)), counts_);
  }

 private:
  struct Input {
    StreamPointer stream;
    double weight = 0;
    SelectionReader rows;
    std::uint64_t taken = 0;
    bool has_run_out = false;
    Selection all;  // A small input is repeated from the object stores.
  };

  static constexpr double kMaxRepeatedBytes = 16 << 20;
  static constexpr std::uint64_t kMaxMixedRows = 1 << 16;

  static std::string share_note(std::size_t index) { return fmt::format("from input {}", index + 1); }

  // Returns false if the mixture ends.
  bool advance(std::size_t index) {
    Input& input = inputs_[index];
    while (input.rows.left() == 0) {
      std::optional<Block> block = input.stream ? input.stream->next() : std::nullopt;
      if (block) {
        if (repeats_ && input.all.bytes <= kMaxRepeatedBytes) input.all.add(block->rows);
        input.rows = SelectionReader(std::move(block->rows));
        continue;
      }
      if (input.taken == 0) throw_invalid("mix: input {} has no records", index + 1);
      input.has_run_out = true;
      if (!repeats_ || std::ranges::all_of(inputs_, &Input::has_run_out)) return false;
      bool is_small = input.all.bytes <= kMaxRepeatedBytes;
      if (is_small) input.rows = SelectionReader(input.all);
      input.stream = is_small ? nullptr : open_(index);
    }
    return true;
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

bool is_validation_side(const detail::RecordStep& step) {
  return parse_json(step.placement).at("is_validation");
}

StreamPointer stream_of(std::vector<Selection> blocks) {
  return generate([blocks = std::move(blocks), next = std::size_t{0}]() mutable -> std::optional<Block> {
    if (next == blocks.size()) return std::nullopt;
    return block_of(std::move(blocks[next++]));
  });
}

StreamPointer drop_duplicate_texts(StreamPointer input, const std::vector<detail::Step>& steps,
                                   Report& report) {
  auto deduplicator = std::make_shared<Deduplicator>(steps);
  return generate([input = std::move(input), deduplicator, &report] {
    std::optional<Block> block = input->next();
    if (block && deduplicator->width() > 0) remove_duplicate_texts(*block, *deduplicator, report);
    return block;
  });
}

StreamPointer drop_duplicates(StreamPointer input, const detail::RecordStep& step, StepCounts counts) {
  auto deduplicator =
      std::make_unique<Deduplicator>(std::vector{deduplication_rule(parse_json(step.settings))});
  return generate(
      [input = std::move(input), deduplicator = std::move(deduplicator), counts]() -> std::optional<Block> {
        std::optional<Block> block = input->next();
        if (!block) return std::nullopt;
        const std::size_t width = deduplicator->width();
        Selection kept = rows_where(block->rows, [&](std::size_t i) {
          return deduplicator->passes(std::span(block->digests).subspan(i * width, width));
        });
        counts->output -= block->rows.rows - kept.rows;
        counts.report_builder->report().duplicates += block->rows.rows - kept.rows;
        return block_of(std::move(kept), block->ends_file);
      });
}

StreamPointer select_side(StreamPointer input, const detail::RecordStep& step, StepCounts counts,
                          std::shared_ptr<SharedPass> shared, std::string key,
                          std::unique_ptr<BlockQueue> copying) {
  return std::make_unique<SplitSelection>(std::move(input), step, counts, std::move(shared), std::move(key),
                                          std::move(copying));
}

StreamPointer take_fraction(StreamPointer input, double fraction, std::uint64_t seed, StepCounts counts) {
  return generate([=, input = std::move(input), seen = std::uint64_t{0}]() mutable -> std::optional<Block> {
    std::optional<Block> block = input->next();
    if (!block) return std::nullopt;
    Selection kept = rows_where(block->rows, [&](std::size_t) {
      return is_below(order::mix(order::mix(seed, 1), seen++), fraction);
    });
    counts->input += block->rows.rows;
    counts->output += kept.rows;
    return block_of(std::move(kept), block->ends_file);
  });
}

StreamPointer take_first(StreamPointer input, std::uint64_t count, StepCounts counts) {
  return generate([input = std::move(input), left = count, counts]() mutable -> std::optional<Block> {
    std::optional<Block> block = left > 0 ? input->next() : std::nullopt;
    if (!block) return std::nullopt;
    Selection kept;
    SelectionReader(block->rows).move_to(&kept, std::min(left, block->rows.rows));
    counts->input += block->rows.rows;
    counts->output += kept.rows;
    left -= kept.rows;
    if (left == 0) input.reset();
    return block_of(std::move(kept), block->ends_file);
  });
}

StreamPointer repartition(StreamPointer input, std::uint64_t blocks, StepCounts counts) {
  return generate([input = std::move(input), left = blocks, counts,
                   rows = SelectionReader()]() mutable -> std::optional<Block> {
    if (input) {
      Selection all;
      while (std::optional<Block> block = input->next()) all.add(block->rows);
      input.reset();
      rows = SelectionReader(std::move(all));
    }
    if (rows.left() == 0) return std::nullopt;
    Block block;
    block.is_whole = true;
    rows.move_to(&block.rows, (rows.left() + left - 1) / left);
    --left;
    return counted(std::move(block), counts);
  });
}

StreamPointer join_streams(std::function<StreamPointer(std::size_t)> open, std::size_t count,
                           StepCounts counts) {
  return generate([open = std::move(open), count, counts, index = std::size_t{0},
                   input = StreamPointer()]() mutable -> std::optional<Block> {
    for (; index < count; ++index) {
      if (!input) input = open(index);
      if (std::optional<Block> block = input->next())
        return counted(block_of(std::move(block->rows)), counts);
      input.reset();
    }
    return std::nullopt;
  });
}

StreamPointer mix_streams(std::function<StreamPointer(std::size_t)> open, const std::vector<double>& weights,
                          bool repeats, StepCounts counts) {
  return std::make_unique<Mixture>(std::move(open), weights, repeats, counts);
}

}  // namespace troupe::data
