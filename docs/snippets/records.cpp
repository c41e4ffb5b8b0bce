// The code in docs/guides/data.md. It is only compiled; tests/data/records_test.py runs the same calls.
#include <troupe/records.h>
#include <troupe/runtime.h>

bool has_turns(const troupe::data::Record& record, std::size_t count) {
  return record.at("messages").size() >= count;
}

struct Scorer {
  explicit Scorer(const std::string& weights);
  std::vector<troupe::data::Record> score(std::vector<troupe::data::Record> batch);
};

Scorer::Scorer(const std::string& /*weights*/) {}

std::vector<troupe::data::Record> Scorer::score(std::vector<troupe::data::Record> batch) {
  for (troupe::data::Record& record : batch) record["score"] = record.at("messages").size();
  return batch;
}

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv);
  auto chats = troupe::data::read_records("chats/*.parquet").filter<&has_turns>(4).deduplicate("messages");
  troupe::data::Prepared rows = chats.tokenize({.tokenizer = "model", .length = 2048}).prepare();
  rows.pin("chat");
  troupe::data::TrainingBatch batch = rows.training_batch(/*seed=*/1, /*number=*/0, /*size=*/8);

  chats.map_batches<&Scorer::score>({.batch_size = 32, .concurrency = 2, .gpus = 1}, "weights.bin")
      .write("scored");
  return batch.tokens.size(0) == 8 ? 0 : 1;
}
