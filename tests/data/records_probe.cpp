#include "records_probe.h"

#include <fcntl.h>
#include <troupe/pool.h>
#include <troupe/records.h>
#include <troupe/runtime.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <sstream>

struct Counter {
  std::size_t size_of(const std::string& text) { return text.size(); }
};
template <>
inline constexpr auto troupe::actor<Counter> =
    troupe::describe<Counter>("Counter").methods<&Counter::size_of>();

namespace {

namespace data = troupe::data;
using data::Record;

void print(const Record& value) { std::puts(value.dump().c_str()); }

bool has_score(const Record& record, int min_score) { return record.at("meta").at("score") >= min_score; }

std::vector<Record> words_of(const Record& record) {
  std::vector<Record> words;
  std::istringstream text(record.at("text").get<std::string>());
  for (std::string word; text >> word;) words.push_back({{"id", record["id"]}, {"word", word}});
  return words;
}

std::optional<Record> with_appended_text(Record record, const std::string& suffix) {
  if (record["word"] == "skip") return std::nullopt;
  record["word"] = record["word"].get<std::string>() + suffix;
  return record;
}

class Scaler {
 public:
  Scaler(int factor, std::string marker) : factor_(factor), marker_(std::move(marker)) {}
  std::vector<Record> scale(std::vector<Record> batch) {
    ++batches_;
    for (Record& record : batch) {
      if (record["id"] == 500 && ::open(marker_.c_str(), O_CREAT | O_EXCL, 0600) >= 0) std::raise(SIGKILL);
      if (record["id"] == -1) throw std::runtime_error("the model rejects the id -1");
      record.update(
          {{"scaled", record["id"].get<int>() * factor_}, {"size", batch.size()}, {"batches", batches_}});
    }
    return batch;
  }

 private:
  int factor_;
  std::string marker_;
  int batches_ = 0;
};

// Returns the column `half`, which it computes from the first column.
struct Halver {
  data::ArrowBatch halve(data::ArrowBatch batch) {
    struct Storage {
      std::vector<float> values;
      const void *buffers[2] = {}, *no_nulls = nullptr;
      ArrowArray column{}, *columns = &column;
    };
    const ArrowArray& ids = *batch.array.children[0];
    auto* storage = new Storage;
    for (std::int64_t row = 0; row < ids.length; ++row)
      storage->values.push_back(
          static_cast<float>(static_cast<const std::int64_t*>(ids.buffers[1])[ids.offset + row]) / 2);
    storage->buffers[1] = storage->values.data();
    auto mark_released = [](auto* released) { released->release = nullptr; };
    storage->column = {ids.length, 0, 0, 2, 0, storage->buffers, nullptr, nullptr, mark_released, nullptr};
    static ArrowSchema field{"f",     "half",        nullptr, ARROW_FLAG_NULLABLE, 0, nullptr,
                             nullptr, mark_released, nullptr};
    static ArrowSchema* fields = &field;
    auto release = [](ArrowArray* array) {
      delete static_cast<Storage*>(array->private_data);
      array->release = nullptr;
    };
    data::ArrowBatch result;
    result.schema = {"+s", "", nullptr, 0, 1, &fields, nullptr, mark_released, nullptr};
    result.array = {ids.length, 0, 0, 1, 1, &storage->no_nulls, &storage->columns, nullptr, release, storage};
    return result;
  }
};

void run_steps(const data::Records& records) {
  data::Report report =
      records.filter<&has_score>(2).flat_map<&words_of>().map<&with_appended_text>("!").for_each(print);
  Record steps;
  for (const data::StepReport& step : report.steps) steps.push_back({step.name, step.input, step.output});
  print({{"steps", steps}, {"line", report.examples.at(0).line}});
}

void run_rows(const data::Records& records, const std::string& tokenizer) {
  records.tokenize({.tokenizer = tokenizer, .length = 16, .packing = data::Packing::best_fit})
      .prepare()
      .pin("probe");
  data::TrainingBatch batch = data::Prepared("probe").training_batch(7, 3, 20);
  auto listed = [](auto values) { return std::vector<int>(values.begin(), values.end()); };
  print({{"input_ids", listed(batch.tokens.span<const std::int32_t>())},
         {"attention_mask", listed(batch.mask.span<const bool>())},
         {"loss_mask", listed(batch.loss_mask.span<const bool>())},
         {"position_ids", listed(batch.positions.span<const std::int32_t>())}});
}

void run_pool(const std::string& place) {
  auto cpus = static_cast<std::size_t>(troupe::nodes().at(0).total.amount("cpu"));
  troupe::ActorPool<Counter> pool(troupe::ActorOptions().cpus(1), cpus);
  (void)pool.call_all<&Counter::size_of>(std::string()).get();
  std::size_t total = 0;
  data::read(place).for_each(
      [&](std::string_view text) { total += pool.call<&Counter::size_of>(std::string(text)).get(); });
  print(total);
}

}  // namespace

void probe_records_api(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv, troupe::classes<Counter>);
  std::vector<std::string> words(argv + 2, argv + argc);
  data::Records records = data::read_records(
      words.at(1), data::ReadOptions().max_dropped_fraction(words[0] == "steps" ? 0.5 : 0));
  if (words[0] == "steps") run_steps(records);
  if (words[0] == "batches")
    records.map_batches<&Scaler::scale>({.batch_size = 32, .concurrency = 2}, 3, words.at(2)).for_each(print);
  if (words[0] == "columns") records.map_batches<&Halver::halve>({.batch_size = 32}).write(words.at(2));
  if (words[0] == "rows") run_rows(records, words.at(2));
  if (words[0] == "pool") run_pool(words[1]);
}
