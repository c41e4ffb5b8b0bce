// <troupe/records.h>: builds pipelines.
#include "troupe/records.h"
#include "actors/support/checked.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdio>
#include <filesystem>

#include "actors/data/curate/near_duplicates.h"
#include "actors/data/read/record_json.h"
#include "actors/data/records/pipeline.h"
#include "actors/data/records/shared_pass.h"

namespace troupe::data {
namespace {

using detail::RecordPipeline;
using detail::RecordStep;
using detail::RecordStepKind;

std::vector<detail::BindRecordFunction>& record_functions() {
  static std::vector<detail::BindRecordFunction> all;
  return all;
}

void require_argument(bool condition, const std::string& message) {
  if (!condition) throw_invalid(message);
}

RecordStep field_step(RecordStepKind kind, const char* verb, const std::string& field,
                      Record settings = Record::object()) {
  settings["field"] = field;
  return {kind, field.empty() ? verb : fmt::format("{} {}", verb, field), dump_json(settings)};
}

RecordStep python_step(const char* role, const PythonFunction& function) {
  std::size_t colon = function.target.rfind(':');
  require_argument(colon != std::string::npos && colon > 0 && colon + 1 < function.target.size(),
                   fmt::format("{}: a Python function must be FILE.py:NAME or MODULE:NAME, got \"{}\"", role,
                               function.target));
  require_argument(function.arguments.is_object(), fmt::format("{}: arguments must be a mapping, got {}",
                                                               role, function.arguments.type_name()));
  Record settings = {{"role", role},
                     {"target", function.target},
                     {"arguments", function.arguments},
                     {"directory", std::filesystem::current_path().string()}};
  return {RecordStepKind::python, fmt::format("{} {}", role, function.target), dump_json(settings)};
}

void check_similarity(const char* verb, double similarity, std::uint32_t words) {
  require_argument(similarity > 0 && similarity <= 1,
                   fmt::format("{}: similarity must be > 0 and <= 1, got {}", verb, similarity));
  require_argument(words > 0, fmt::format("{}: words must be >= 1, got 0", verb));
}

RecordStep driver_step(RecordStepKind kind, const char* name, const Record& placement) {
  RecordStep step{kind, name};
  step.placement = dump_json(placement);
  return step;
}

bool has_pool(const RecordPipeline& pipeline) {
  return std::ranges::any_of(pipeline.steps, &RecordStep::runs_on_pool) ||
         std::ranges::any_of(pipeline.mixed, has_pool);
}

void append_all(const std::vector<std::string>& more, std::vector<std::string>& to) {
  to.insert(to.end(), more.begin(), more.end());
}

}  // namespace

std::uint16_t detail::register_record_function(BindRecordFunction bind) {
  record_functions().push_back(bind);
  return static_cast<std::uint16_t>(record_functions().size() - 1);
}

detail::BoundFunction detail::bind_record_function(const RecordStep& step) {
  require_argument(step.function < record_functions().size(),
                   fmt::format("pipeline function {} is not registered in this program", step.function));
  return record_functions()[step.function](step.arguments);
}

Records::Records(RecordPipeline pipeline)
    : pipeline_(std::make_shared<const RecordPipeline>(std::move(pipeline))) {}

Records::Records(std::vector<std::string> places, const ReadOptions& options) {
  RecordPipeline pipeline{std::move(places), options.settings_, options.on_progress_};
  pipeline.settings.has_fields = true;
  pipeline.settings.column = detail::Settings().column;
  pipeline_ = std::make_shared<const RecordPipeline>(std::move(pipeline));
}

Records Records::mix(const std::vector<MixInput>& inputs, bool repeats) {
  require_argument(!inputs.empty(), "mix: the list of inputs must not be empty");
  RecordPipeline mixture;
  mixture.repeats = repeats;
  mixture.settings.has_fields = true;
  for (const MixInput& input : inputs) {
    require_argument(input.weight > 0 && std::isfinite(input.weight),
                     fmt::format("mix: weight must be > 0, got {}", input.weight));
    const RecordPipeline& part = mixture.mixed.emplace_back(*input.records.pipeline_);
    mixture.weights.push_back(input.weight);
    append_all(part.file_dependencies, mixture.file_dependencies);
    append_all(part.value_dependencies, mixture.value_dependencies);
    // These options apply to a whole run.
    mixture.settings.is_strict |= part.settings.is_strict;
    mixture.settings.allows_failures |= part.settings.allows_failures;
    double& limit = mixture.settings.max_dropped_fraction;
    limit = std::min(mixture.mixed.size() == 1 ? 1 : limit, part.settings.max_dropped_fraction);
    require_argument(mixture.settings.aside.empty() || part.settings.aside.empty() ||
                         mixture.settings.aside == part.settings.aside,
                     fmt::format("mix: the inputs share one bad_records_path, got {} and {}",
                                 mixture.settings.aside, part.settings.aside));
    if (mixture.settings.aside.empty()) mixture.settings.aside = part.settings.aside;
    if (!mixture.on_progress) mixture.on_progress = part.on_progress;
  }
  return Records(std::move(mixture));
}

Records Records::with(RecordStep step) const {
  RecordPipeline longer = *pipeline_;
  longer.steps.push_back(std::move(step));
  return Records(std::move(longer));
}

Records Records::on_pool(RecordStep step, const BatchOptions& options) const {
  require_argument(options.batch_size > 0, "map_batches: batch_size must be >= 1, got 0");
  require_argument(options.concurrency > 0, "map_batches: concurrency must be >= 1, got 0");
  Record settings = parse_json(step.settings);
  settings["batch_size"] = options.batch_size;
  step.settings = dump_json(settings);
  step.runs_on_pool = true;
  step.placement = dump_json(
      {{"concurrency", options.concurrency}, {"resources", {{"cpu", options.cpus}, {"gpu", options.gpus}}}});
  return with(std::move(step));
}

Records Records::select(const std::vector<std::string>& fields) const {
  require_argument(!fields.empty(), "select: the list of fields must not be empty");
  return with({RecordStepKind::select, "select", dump_json({{"fields", fields}})});
}

Records Records::drop(const std::vector<std::string>& fields) const {
  return with({RecordStepKind::drop, "drop", dump_json({{"fields", fields}})});
}

Records Records::rename(const std::string& from, const std::string& to) const {
  return with(field_step(RecordStepKind::rename, "rename", from, {{"to", to}}));
}

Records Records::cast(const std::string& field, FieldType type) const {
  return with(field_step(RecordStepKind::cast, "cast", field, {{"type", type}}));
}

Records Records::normalize(const std::string& field) const {
  return with(field_step(RecordStepKind::normalize, "normalize", field));
}

Records Records::to_messages() const { return with({RecordStepKind::to_messages, "to_messages"}); }

Records Records::filter(const FieldCondition& condition) const { return filter(condition, nullptr, nullptr); }

Records Records::filter(const FieldCondition& condition, const Record& min, const Record& max) const {
  Record settings = {{"one_of", condition.one_of}, {"none_of", condition.none_of}};
  if (condition.min) settings["min"] = *condition.min;
  if (condition.max) settings["max"] = *condition.max;
  for (const auto& [key, limit] : {std::pair("min", min), {"max", max}}) {
    require_argument(limit.is_null() || limit.is_number() || limit.is_string(),
                     fmt::format("filter: {} must be a number or a date, got {}", key, dump_json(limit)));
    if (!limit.is_null()) settings[key] = limit;
  }
  require_argument(!settings.contains("min") || !settings.contains("max") ||
                       settings["min"].is_string() == settings["max"].is_string(),
                   "filter: min and max must both be numbers, or both be dates");
  if (condition.min_length) settings["min_length"] = *condition.min_length;
  if (condition.max_length) settings["max_length"] = *condition.max_length;
  require_argument(
      settings.size() > 2 || !condition.one_of.empty() || !condition.none_of.empty(),
      fmt::format(
          "filter: the condition on \"{}\" must set min, max, min_length, max_length, one_of or none_of",
          condition.field));
  return with(field_step(RecordStepKind::condition, "filter", condition.field, std::move(settings)));
}

Records Records::python_map(const PythonFunction& function) const {
  return with(python_step("map", function));
}
Records Records::python_filter(const PythonFunction& function) const {
  return with(python_step("filter", function));
}
Records Records::python_flat_map(const PythonFunction& function) const {
  return with(python_step("flat_map", function));
}
Records Records::python_map_batches(const PythonFunction& function, const BatchOptions& options) const {
  return python_map_batches(function, options, BatchFormat::lists);
}
Records Records::python_map_batches(const PythonFunction& function, const BatchOptions& options,
                                    BatchFormat format) const {
  constexpr const char* kFormatNames[] = {"lists", "numpy", "pandas", "pyarrow"};
  RecordStep step = python_step("map_batches", function);
  Record settings = parse_json(step.settings);
  settings["batch_format"] = kFormatNames[static_cast<std::size_t>(format)];
  step.settings = dump_json(settings);
  return on_pool(std::move(step), options);
}

Records Records::deduplicate(const std::string& field) const {
  return with(field_step(RecordStepKind::deduplicate, "deduplicate", field));
}

Records Records::deduplicate(const std::string& field, double similarity, std::uint32_t words) const {
  require_argument(!field.empty(), "deduplicate: similarity requires a field");
  check_similarity("deduplicate", similarity, words);
  Bands bands = bands_for(similarity);
  return with(
      field_step(RecordStepKind::deduplicate, "deduplicate", field,
                 {{"bands", bands.count}, {"rows", bands.rows}, {"words", words}, {"equal", bands.equal}}));
}

Records Records::take(std::uint64_t count) const {
  require_argument(count > 0, "take: the count must be >= 1, got 0");
  return with(driver_step(RecordStepKind::take, "take", {{"count", count}}));
}

Records Records::decontaminate(const Records& reference, const DecontaminateOptions& options) const {
  check_similarity("decontaminate", options.similarity, options.words);
  RecordPipeline longer = *pipeline_;
  longer.references[longer.steps.size()] = reference.pipeline_;
  longer.steps.push_back(field_step(RecordStepKind::decontaminate, "decontaminate", options.field,
                                    {{"reference_field", options.reference_field},
                                     {"similarity", options.similarity},
                                     {"words", options.words}}));
  return Records(std::move(longer));
}

Records Records::sample_fraction(double fraction, std::uint64_t seed) const {
  require_argument(fraction > 0 && fraction <= 1,
                   fmt::format("sample: fraction must be > 0 and <= 1, got {}", fraction));
  return with(driver_step(RecordStepKind::sample, "sample", {{"fraction", fraction}, {"seed", seed}}));
}

Records Records::sample(std::uint64_t count, std::uint64_t seed) const {
  require_argument(count > 0, "sample: count must be >= 1, got 0");
  return with(driver_step(RecordStepKind::shuffle, "sample", {{"count", count}, {"seed", seed}}));
}

Records Records::shuffle(std::uint64_t seed) const {
  return with(driver_step(RecordStepKind::shuffle, "shuffle", {{"seed", seed}}));
}

Records Records::sort(const std::vector<SortKey>& keys) const {
  require_argument(!keys.empty(), "sort: the list of fields must not be empty");
  Record settings = Record::object();
  for (const SortKey& key : keys) {
    settings["fields"].push_back(key.field);
    settings["descending"].push_back(key.descending);
  }
  return with({RecordStepKind::sort, "sort", dump_json(settings)});
}

RecordSplits Records::split(const SplitOptions& options) const {
  double fraction = options.validation_fraction;
  require_argument(fraction > 0 && fraction < 1,
                   fmt::format("the validation fraction must be > 0 and < 1, got {}", fraction));
  require_argument(!options.field.empty() || !has_pool(*pipeline_),
                   "a validation split after map_batches requires a field such as an id, because the results "
                   "of a model can vary");
  RecordPipeline common = *pipeline_;
  if (has_function(common)) common.shared_passes[common.steps.size()] = std::make_shared<SharedPass>();
  auto side = [&](bool is_validation) {
    RecordStep step = field_step(RecordStepKind::split, "", options.field, {{"seed", options.seed}});
    step.name = is_validation ? "split validation" : "split train";
    step.placement = dump_json({{"fraction", fraction}, {"is_validation", is_validation}});
    return Records(common).with(std::move(step));
  };
  return {side(false), side(true)};
}

Records Records::depends_on_file(const std::string& path) const {
  RecordPipeline changed = *pipeline_;
  changed.file_dependencies.push_back(path);
  return Records(std::move(changed));
}

Records Records::depends_on_value(const std::string& value) const {
  RecordPipeline changed = *pipeline_;
  changed.value_dependencies.push_back(value);
  return Records(std::move(changed));
}

TokenizedRecords Records::tokenize(const TokenizeOptions& options) const { return {pipeline_, options}; }

TokenizedRecords TokenizedRecords::eos(std::string token) const {
  TokenizedRecords changed = *this;
  changed.eos_ = std::move(token);
  return changed;
}

TokenizedRecords TokenizedRecords::last_turn_only(bool value) const {
  TokenizedRecords changed = *this;
  changed.is_last_turn_only_ = value;
  return changed;
}

TokenizedRecords TokenizedRecords::date(std::string day) const {
  int year = 0;
  unsigned month = 0, number = 0;
  bool is_valid =
      day.size() == 10 && day.find_first_not_of("0123456789-") == day.npos &&
      std::sscanf(day.c_str(), "%4d-%2u-%2u", &year, &month, &number) == 3 &&  // NOLINT(cert-err34-c)
      (std::chrono::year(year) / std::chrono::month(month) / std::chrono::day(number)).ok();
  require_argument(day.empty() || is_valid,
                   fmt::format("tokenize: date must have the form YYYY-MM-DD, got \"{}\"", day));
  TokenizedRecords changed = *this;
  changed.date_ = std::move(day);
  return changed;
}

}  // namespace troupe::data
