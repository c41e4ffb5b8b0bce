#include "actors/data/records/worker_stages.h"

#include <algorithm>
#include <deque>
#include <unordered_map>
#include <utility>

#include "actors/data/fingerprint/hash.h"
#include "actors/data/run/source_blocks.h"
#include "actors/data/steps/record_work.h"

namespace troupe::data {
namespace {

// Adds the counts of a stage's blocks to the report.
class StageCounter {
 public:
  explicit StageCounter(const std::vector<StepCounts>& counts) {
    for (StepCounts one : counts) steps_.push_back({one});
  }

  // The block's steps from `first` on are those of the stage.
  void add(const Block& block, std::size_t first) {
    for (std::size_t i = 0; i < steps_.size(); ++i) {
      Step& step = steps_[i];
      const StepReport& report = block.steps.at(first + i);
      if (step.counts->input == 0)
        step.counts.report_builder->history().field_names[step.counts.index] = block.field_names[first + i];
      step.counts->input += report.input;
      step.counts->output += report.output;
      step.counts.add_seconds(block.seconds[first + i]);
      for (const auto& [note, count] : report.notes) step.counts->notes[note] += count;
      step.input += report.input;
      for (const BadRecord& bad : block.broken)
        if (bad.step == first + i && step.malformed++ == 0)
          step.first = step.counts.report_builder->locate(bad);
    }
    check(kEnoughToJudge);
  }
  void finish() const { check(1); }

 private:
  static constexpr std::uint64_t kEnoughToJudge = 1000;

  struct Step {
    StepCounts counts;
    std::uint64_t input = 0;
    std::uint64_t malformed = 0;
    BrokenRecord first;
  };

  void check(std::uint64_t min_records) const {
    for (const Step& step : steps_)
      if (step.input >= min_records && step.malformed == step.input) fail_all_malformed(step.first);
  }

  std::vector<Step> steps_;
};

class FileStage final : public RecordStream {
 public:
  FileStage(const detail::RecordPipeline& pipeline, StagePlan stage)
      : blocks_(pipeline.inputs, std::move(stage.plan), std::move(stage.placement), stage.key,
                stage.report_builder, stage.cache),
        counter_(stage.counts) {}

  std::optional<Block> next() override {
    std::optional<Block> block = blocks_.next();
    block ? counter_.add(*block, 0) : counter_.finish();
    return block;
  }

 private:
  SourceBlocks blocks_;
  StageCounter counter_;
};

class WorkerStage final : public RecordStream {
 public:
  WorkerStage(std::unique_ptr<PieceSource> pieces, StagePlan stage, StepCounts earlier)
      : pieces_(std::move(pieces)),
        // A model's results are kept, however quick it is.
        is_costly_(stage.placement.is_pool && stage.plan.settings.is_plain),
        queue_(std::move(stage.plan), std::move(stage.placement), stage.report_builder),
        key_(stage.key),
        counter_(stage.counts),
        earlier_(earlier),
        report_builder_(stage.report_builder),
        cache_(stage.cache) {}

  std::optional<Block> next() override {
    fill();
    if (pending_.empty()) {
      counter_.finish();
      return std::nullopt;
    }
    Pending pending = std::move(pending_.front());
    pending_.pop_front();
    Block block = pending.cached ? std::move(*pending.cached) : queue_.pop();
    if (pending.cached)
      ++report_builder_.report().cached_blocks;
    else
      cache_.store(pending.key, block, is_costly_);
    block.ends_file = pending.ends_file;
    block.is_whole = pending.is_whole;
    report_builder_.add_results(block);
    if (earlier_.report_builder != nullptr) earlier_.add_seconds(block.seconds.at(0));
    counter_.add(block, 1);
    return block;
  }

 private:
  struct Pending {
    std::string key;
    bool ends_file = false, is_whole = false;
    std::optional<Block> cached;
  };

  // Equal batches get their own results, because a model may sample.
  std::string key_of(const std::string& digest) {
    Hash hash;
    hash.add(key_).add(digest);
    return hash.add(occurrences_[std::hash<std::string>()(digest)]++).end();
  }

  void fill() {
    while (pieces_ && queue_.has_capacity(pending_.size() - queue_.size())) {
      std::optional<PieceSource::Next> next = pieces_->next();
      if (!next) return pieces_.reset();
      std::string key = cache_.is_on() ? key_of(next->digest) : "";
      pending_.push_back({key, next->ends_file, next->piece.is_whole, cache_.find(key)});
      if (!pending_.back().cached) queue_.push(std::move(next->piece));
    }
  }

  std::unique_ptr<PieceSource> pieces_;
  bool is_costly_;
  BlockQueue queue_;
  std::string key_;
  StageCounter counter_;
  StepCounts earlier_;
  ReportBuilder& report_builder_;
  BlockCache& cache_;
  std::deque<Pending> pending_;
  std::unordered_map<std::size_t, std::uint64_t> occurrences_;
};

}  // namespace

StreamPointer read_and_process(const detail::RecordPipeline& pipeline, StagePlan stage) {
  return std::make_unique<FileStage>(pipeline, std::move(stage));
}

StreamPointer process_in_workers(std::unique_ptr<PieceSource> pieces, StagePlan stage, StepCounts earlier) {
  return std::make_unique<WorkerStage>(std::move(pieces), std::move(stage), earlier);
}

}  // namespace troupe::data
