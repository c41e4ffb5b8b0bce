#include "actors/data/records/record_run.h"

#include <fmt/core.h>

#include <utility>

#include "actors/data/read/record_json.h"
#include "actors/support/checked.h"
#include "troupe/runtime.h"

namespace troupe::data {
namespace {

using detail::RecordPipeline;
using detail::RecordStepKind;

bool is_selected_by_driver(const detail::RecordStep& step) {
  return step.kind == RecordStepKind::deduplicate || step.kind == RecordStepKind::split;
}

// Returns the end of the steps that one remote function can run on a block.
std::size_t end_of_fused_steps(const RecordPipeline& pipeline, std::size_t begin) {
  for (std::size_t end = begin; end < pipeline.steps.size(); ++end) {
    const detail::RecordStep& step = pipeline.steps[end];
    if (step.runs_on_pool || step.kind == RecordStepKind::take) return end;
    if (is_selected_by_driver(step)) return end + 1;
  }
  return pipeline.steps.size();
}

void add_pools(const RecordPipeline& pipeline, std::vector<Record>& pools) {
  for (const RecordPipeline& input : pipeline.mixed) add_pools(input, pools);
  for (const detail::RecordStep& step : pipeline.steps)
    if (step.runs_on_pool) pools.push_back(parse_json(step.placement));
}

// A pool keeps its resources until its input ends, so another pool of the run could wait forever.
void check_that_pools_fit(const RecordPipeline& pipeline) {
  std::vector<Record> pools;
  add_pools(pipeline, pools);
  for (std::string resource : {"cpu", "gpu"}) {
    double requested = 0;
    std::size_t users = 0;
    for (const Record& pool : pools) {
      requested += pool.at("concurrency").get<double>() * pool.at(resource + "s").get<double>();
      users += pool.at(resource + "s") > 0 ? 1 : 0;
    }
    if (users < 2) continue;
    double total = 0;
    for (const NodeDescription& node : nodes()) total += node.alive ? node.total.amount(resource) : 0;
    if (total > 0 && requested > total + 1e-6)
      throw_invalid(
          "the {} map_batches steps run at the same time and need {} {}s, but the cluster has {}; "
          "lower their concurrency, or set {}s to a fraction",
          users, requested, resource, total, resource);
  }
}

}  // namespace

RecordRun::RecordRun(RecordPipeline pipeline, BlockCache& cache, BlockCache& pool_cache,
                     const std::string& native_tokenizer)
    : pipeline_(std::move(pipeline)),
      report_builder_(pipeline_.settings, pipeline_.on_progress),
      cache_(cache),
      pool_cache_(pool_cache) {
  check_that_pools_fit(pipeline_);
  if (!native_tokenizer.empty()) native_tokenizer_ = put(native_tokenizer);
  register_steps(pipeline_, "");
  stream_ = open(pipeline_);
}

void RecordRun::register_steps(const RecordPipeline& pipeline, const std::string& prefix) {
  auto add = [&](const void* step, const std::string& name) {
    indices_[step] = report_builder_.report().steps.size();
    report_builder_.report().steps.push_back({prefix + name});
  };
  for (std::size_t i = 0; i < pipeline.mixed.size(); ++i)
    register_steps(pipeline.mixed[i], fmt::format("{}input {}: ", prefix, i + 1));
  add(&pipeline, pipeline.mixed.empty() ? "read" : "mix");
  for (const detail::RecordStep& step : pipeline.steps) add(&step, step.name);
}

StagePlan RecordRun::plan_stage(const RecordPipeline& pipeline, std::size_t begin, std::size_t end) {
  bool uses_pool_cache = begin < end && pipeline.steps[begin].runs_on_pool;
  StagePlan stage{{}, {}, {}, report_builder_, uses_pool_cache ? pool_cache_ : cache_, schemas_};
  for (std::size_t i = begin; i < end; ++i) {
    stage.plan.record_steps.push_back(pipeline.steps[i]);
    stage.counts.push_back(counts_of(&pipeline.steps[i]));
    if (pipeline.steps[i].kind == RecordStepKind::tokenize) stage.plan.tokenizer = native_tokenizer_;
  }
  if (stage.cache.is_on()) stage.key = key_of_record_steps(pipeline, stage.plan.record_steps);
  return stage;
}

StreamPointer RecordRun::open(const RecordPipeline& pipeline) {
  StreamPointer stream;
  if (!pipeline.mixed.empty())
    stream = mix_streams([this, &pipeline](std::size_t index) { return open(pipeline.mixed[index]); },
                         pipeline.weights, pipeline.repeats, counts_of(&pipeline));
  for (std::size_t begin = 0; begin < pipeline.steps.size() || !stream;) {
    std::size_t end = end_of_fused_steps(pipeline, begin);
    if (!stream) {
      stream = read_and_process(pipeline, plan_stage(pipeline, begin, end), counts_of(&pipeline));
    } else if (const detail::RecordStep& step = pipeline.steps[begin]; step.kind == RecordStepKind::take) {
      stream = take_first(std::move(stream), parse_json(step.placement).at("count"), counts_of(&step));
      ++end;
    } else {
      if (step.runs_on_pool) ++end;
      stream =
          process_in_workers(std::move(stream), plan_stage(pipeline, begin, end), pipeline.settings.cpus);
    }
    if (end > begin && is_selected_by_driver(pipeline.steps[end - 1]))
      stream =
          select_by_digest(std::move(stream), pipeline.steps[end - 1], counts_of(&pipeline.steps[end - 1]));
    begin = end;
  }
  return stream;
}

std::optional<Block> RecordRun::next() {
  std::optional<Block> block = stream_->next();
  if (block) {
    report_builder_.report().tokens += block->tokens.size();
  } else {
    stream_.reset();
    report_builder_.finish();
  }
  return block;
}

}  // namespace troupe::data
