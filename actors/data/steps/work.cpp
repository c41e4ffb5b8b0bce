#include "actors/data/steps/work.h"

#include <algorithm>
#include <chrono>
#include <numeric>
#include <utility>

#include "actors/data/read/record_json.h"
#include "actors/data/steps/fields.h"
#include "actors/data/steps/open_piece.h"
#include "actors/data/steps/partition.h"
#include "actors/data/steps/shard_file.h"
#include "actors/data/steps/slices.h"
#include "actors/data/steps/table_steps.h"
#include "actors/data/steps/text_work.h"
#include "actors/support/checked.h"

namespace troupe::data {
namespace {

using detail::RecordStepKind;

constexpr std::size_t kMaxUnwrittenBytes = 128 << 20;

// Consecutive steps in C++ pass on the parsed records of lines.
struct TaskRows {
  std::size_t size() const { return parsed ? parsed->size() : set.size(); }

  RowSet set;
  std::optional<NumberedRecords> parsed = {};  // They replace `set`.
};

class PieceTask {
 public:
  PieceTask(const Plan& plan, const Piece& piece, PoolState* pool)
      : plan_(plan), piece_(piece), pool_(pool), unwritten_(plan.settings.is_plain) {
    block_.steps.resize(plan.steps.size() + 1);
    block_.seconds.resize(block_.steps.size());
    block_.field_names.resize(block_.steps.size());
  }

  Block run() && {
    if (piece_.source == Piece::Source::lines || piece_.source == Piece::Source::part)
      run_on_text();
    else
      open_rows(plan_, piece_, block_, [&](RowSet rows) { begin({std::move(rows)}); });
    write_shards();
    if (piece_.source != Piece::Source::rows && piece_.source != Piece::Source::slices)
      block_.steps[0].input = block_.records;
    return std::move(block_);
  }

 private:
  using Clock = std::chrono::steady_clock;

  // The index of a step counts from 1, as in Block::steps.
  const PlannedStep& planned(std::size_t index) const { return plan_.steps[index - 1]; }
  StepResult result(std::size_t index) { return {block_, index}; }
  bool has_stopped() const { return block_.failure && !plan_.settings.allows_failures; }

  void charge(std::size_t index) {
    const Clock::time_point now = Clock::now();
    block_.seconds[index] += std::chrono::duration<double>(now - std::exchange(charged_, now)).count();
  }

  void run_on_text() {
    const Buffer text = open_text(piece_);
    const Layout& layout = piece_.part.layout;
    const Origin first{piece_.id, piece_.part.lines_before};
    if (!plan_.steps.empty() && planned(1).step.kind == RecordStepKind::texts)
      run_text_steps(text.bytes, layout,
                     [&](std::uint64_t line) { return Origin{first.piece, first.line + line}; });
    else
      begin({RowSet(plan_.settings.is_plain), parse_records(text.bytes, layout, first, result(0))});
    block_.lines = first.line + lines_in(text.bytes);
    block_.warnings.insert(block_.warnings.end(), piece_.part.warnings.begin(), piece_.part.warnings.end());
  }

  template <class OriginOf>
  void run_text_steps(std::string_view text, const Layout& layout, OriginOf origin_of) {
    Block texts = process_texts(plan_, text, layout);
    for (BadRecord& bad : texts.broken) bad.origin = origin_of(bad.origin.line);
    if (texts.failure) texts.failure->origin = origin_of(texts.failure->origin.line);
    if (piece_.source == Piece::Source::rows || piece_.source == Piece::Source::table) {
      texts.records = 0;  // They were counted when they were read.
      return append_texts(block_, texts);
    }
    texts.steps = std::move(block_.steps);
    texts.seconds = std::move(block_.seconds);
    block_ = std::move(texts);
  }

  void begin(TaskRows rows) { pass_on(0, std::move(rows)); }

  // Takes the output of a step.
  void pass_on(std::size_t index, TaskRows rows) {
    const bool is_last = index == plan_.steps.size();
    if (is_last || planned(index + 1).step.kind == RecordStepKind::python ||
        planned(index + 1).step.kind == RecordStepKind::write)
      as_set(index, rows);
    block_.steps[index].output += rows.size();
    if (is_last && !has_stopped()) store(rows.set);
    charge(index);
    if (!is_last && rows.size() > 0 && !has_stopped()) apply(index + 1, std::move(rows));
  }

  void as_set(std::size_t index, TaskRows& rows) {
    if (rows.parsed) rows = {write_lines(*rows.parsed, plan_.settings.is_plain, result(index))};
  }

  void store(const RowSet& rows) {
    if (piece_.partitioning)
      block_.slices = partition_rows(rows, *piece_.partitioning, piece_.order);
    else
      rows.store(plan_.block_bytes(), block_.rows);
  }

  void apply(std::size_t index, TaskRows rows) {
    const detail::RecordStep& step = planned(index).step;
    block_.steps[index].input += rows.size();
    if (step.kind == RecordStepKind::python) return call_python(index, rows.set);
    if (step.runs_on_pool) return call_on_batch(index, rows.set);
    if (step.kind == RecordStepKind::texts) {
      auto origin_of = [&](std::uint64_t row) { return rows.set.tag(row).origin; };
      return run_text_steps(rows.set.json_lines(), {Format::json_lines, Unit::line, plan_.settings.column},
                            origin_of);
    }
    if (step.kind == RecordStepKind::write) {
      unwritten_.add(rows.set);
      if (!piece_.is_whole && unwritten_.bytes() >= kMaxUnwrittenBytes) write_shards();
      return;
    }
    if (plan_.settings.is_plain) apply_built_in(index, rows);
    if (step.kind == RecordStepKind::tokenize) return charge(index);
    if (step.kind == RecordStepKind::sort && rows.size() > 0) {
      as_set(index, rows);
      block_.samples.push_back(sample_keys(rows.set, parse_json(step.settings)));
    }
    pass_on(index, std::move(rows));
  }

  void apply_built_in(std::size_t index, TaskRows& rows) {
    const detail::RecordStep& step = planned(index).step;
    const bool is_lines = rows.parsed || !rows.set.has_tables();
    const bool only_reads = needs_keys_in_driver(step) || step.kind == RecordStepKind::decontaminate ||
                            step.kind == RecordStepKind::tokenize;
    if (!is_lines && !only_reads) {
      rows.set = rows.set.as_table();
      if (std::optional<RowSet> applied = apply_to_columns(step, rows.set)) {
        block_.filtered += rows.size() - applied->size();
        rows.set = std::move(*applied);
        return;
      }
    }
    // The driver needs a key for exactly those records that can be written.
    if (rows.parsed && needs_keys_in_driver(step)) rows.set = write_lines(*rows.parsed, true, result(index));
    const std::optional<UsedFields> fields = fields_used_from(step, UsedFields());
    NumberedRecords items = rows.parsed
                                ? *std::exchange(rows.parsed, {})
                                : read_records_of(rows.set, fields, step.kind == RecordStepKind::tokenize);
    if (block_.field_names[index].empty() && !items.empty())
      block_.field_names[index] = field_names(items[0].record);
    items = apply_to_records(plan_, planned(index), std::move(items), result(index));
    if (step.kind == RecordStepKind::tokenize) {
      block_.steps[index].output += items.size();
    } else if (is_lines && !needs_keys_in_driver(step)) {
      rows.parsed = std::move(items);
    } else if (only_reads || step.kind == RecordStepKind::condition) {
      std::vector<std::size_t> kept(items.size());
      std::ranges::transform(items, kept.begin(), &NumberedRecord::row);
      rows.set = rows.set.pick(kept);
    } else {
      rows.set = merge_records(step, rows.set, fields, items, result(index));
    }
  }

  // Python returns as soon as it has a block of output, so that a step that expands its rows needs no more
  // memory than another.
  void call_python(std::size_t index, const RowSet& rows) {
    const PlannedStep& step = planned(index);
    Record request = parse_json(step.step.settings);
    const bool is_indivisible = request.contains("is_indivisible");  // A failure is not that of some rows.
    request.update({{"is_plain", plan_.settings.is_plain},
                    {"block_bytes", plan_.block_bytes()},
                    {"is_cached", plan_.is_cached},
                    {"allows_failures", plan_.settings.allows_failures && !is_indivisible}});
    if (!step.code.id.empty()) request["id"] = step.code.id;
    for (std::size_t done = 0; done < rows.size() && !has_stopped();) {
      const RowSet rest = rows.slice(done, rows.size() - done);
      std::vector<Buffer> parts;
      request["input"] = rest.describe(parts);
      PythonWorker& python = pool_ != nullptr ? pool_->python : PythonWorker::shared();
      const PythonParts reply = python.exchange("run_step", request, parts, &step.code);
      done += reply.fields.at("consumed").get<std::size_t>();
      request["continues"] = true;
      note_side_results(index, reply, rest);
      if (is_indivisible && reply.fields.contains("traceback")) {
        const Record& fields = reply.fields;
        Error error(ErrorKind::invalid_argument, fields["failures"][0][1].get<std::string>() + "\n" +
                                                     fields["traceback"].get<std::string>());
        if (!request.contains("is_internal")) error.exception = reply.parts.back().bytes;
        throw_failure(error);
      }
      RowSet output(plan_.settings.is_plain);
      if (!reply.fields.at("parts").empty()) {
        const Record& sources = reply.fields.at("sources");
        std::vector<RowTag> tags(rows_in_reply(reply, 0));
        for (std::size_t i = 0; i < tags.size(); ++i)
          tags[i].origin = rest.tag(sources.is_null() ? i : sources.at(i).get<std::size_t>()).origin;
        output.add_reply(reply, 0, tags);
      }
      pass_on(index, {std::move(output)});
    }
  }

  void note_side_results(std::size_t index, const PythonParts& reply, const RowSet& input) {
    const Record& fields = reply.fields;
    block_.filtered += fields.at("filtered").get<std::uint64_t>();
    for (const std::string warning : fields.at("warnings")) block_.warnings.push_back(warning);
    for (OpenedFile& file : opened_files_in(fields.at("opened_files")))
      block_.opened_files.push_back(std::move(file));
    for (const Record& failure : fields.at("failures")) {
      const Origin origin = input.tag(failure.at(0)).origin;
      result(index).reject(origin, failure.at(1), failure.at(2));
      if (block_.failure) continue;
      bool has_pickle = reply.parts.size() > fields.at("parts").size();
      block_.failure = {origin, failure.at(1), fields.at("traceback"),
                        has_pickle ? std::string(reply.parts.back().bytes) : ""};
    }
  }

  void call_on_batch(std::size_t index, const RowSet& batch) {
    const detail::RecordStep& step = planned(index).step;
    detail::BoundFunction& function = pool_ != nullptr ? pool_->function : own_function_;
    if (!function.on_records && !function.on_columns) function = detail::bind_record_function(step);
    const RowSet input = function.on_columns || batch.has_tables() ? batch.as_table() : batch;
    ArrowBatch columns = function.on_columns ? input.arrow_batch() : ArrowBatch();
    std::vector<Record> records = function.on_columns ? std::vector<Record>() : input.records(), results;
    std::optional<std::string> problem = failure_of_call([&] {
      if (function.on_columns) columns = function.on_columns(std::move(columns));
      if (function.on_records) function.on_records(records, results);
    });
    if (problem && input.size() > 1 && plan_.settings.allows_failures) {
      call_on_batch(index, input.slice(0, input.size() / 2));
      return call_on_batch(index, input.slice(input.size() / 2, input.size() - input.size() / 2));
    }
    if (problem) {
      if (!block_.failure) block_.failure = {input.tag(0).origin, *problem};
      return result(index).reject(read_records_of(input.slice(0, 1), {}, false).front(), *problem);
    }
    if (function.on_columns) return pass_on(index, {add_columns(input, columns)});
    NumberedRecords items;
    for (Record& made : results) {
      if (!made.is_object())
        throw_invalid("map_batches: each result must be a JSON object, got {}", made.type_name());
      // If the number of records changes, they are all attributed to the start of the batch.
      std::size_t row = results.size() == input.size() ? items.size() : 0;
      items.push_back({std::move(made), input.tag(row).origin, row});
    }
    pass_on(index, input.has_tables() ? TaskRows{merge_records(step, input, {}, items, result(index))}
                                      : TaskRows{input, std::move(items)});
  }

  void write_shards() {
    if (unwritten_.size() == 0 || has_stopped()) return;
    const RowSet rows = std::exchange(unwritten_, RowSet(plan_.settings.is_plain));
    write_shard(parse_json(plan_.steps.back().step.settings), rows, block_);
    block_.steps.back().output += rows.size();
    charge(plan_.steps.size());
  }

  const Plan& plan_;
  const Piece& piece_;
  PoolState* pool_;
  detail::BoundFunction own_function_;  // For a lost block whose pool has ended.
  Block block_;
  RowSet unwritten_;
  Clock::time_point charged_ = Clock::now();
};

bool fits_a_message(const Block& block) {
  constexpr std::size_t kMaxBlockBytes = 56 << 20;  // A message has at most 64 MiB.
  std::size_t size = block.text.size() + std::span(block.tokens).size_bytes() +
                     std::span(block.digests).size_bytes() + 2 * std::span(block.ends).size_bytes();
  size += block.loss_mask.size();
  for (const std::string& sample : block.samples) size += sample.size();
  for (const BadRecord& one : block.broken) size += sizeof one + one.problem.size() + one.text.size();
  return size < kMaxBlockBytes;
}

Worked run_task(const Plan& plan, const Piece& piece, PoolState* pool) {
  Block block = PieceTask(plan, piece, pool).run();
  if (fits_a_message(block)) return {std::move(block)};
  Worked worked;
  swap_references(worked.block, block);
  worked.details = put(block);
  return worked;
}

}  // namespace

Worked work(const Plan& plan, const Piece& piece) { return run_task(plan, piece, nullptr); }

Worked work_in_pool(const Plan& plan, const Piece& piece, PoolState& state) {
  return run_task(plan, piece, &state);
}

}  // namespace troupe::data
