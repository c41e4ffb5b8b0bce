// The code in docs/guides/data.md: turns a directory of text files into batches of tokens.
#include <troupe/data.h>
#include <troupe/runtime.h>

#include <cstdio>

std::string strip_notes(const std::string& text) { return text.substr(0, text.find(" [")); }
bool long_enough(const std::string& text) { return text.size() > 20; }

bool has_min_size(const std::string& text, std::size_t min_size) { return text.size() >= min_size; }

[[maybe_unused]] static troupe::data::Texts without_short(const troupe::data::Texts& texts,
                                                          std::size_t min_size) {
  auto long_texts = texts.filter<&has_min_size>(min_size);
  return long_texts;
}

// Reads one column of CSV files.
[[maybe_unused]] static troupe::data::Texts read_reviews() {
  auto options = troupe::data::ReadOptions().column("review").bad_records_path("bad.jsonl");
  auto reviews = troupe::data::read("reviews/*.csv", options);
  return reviews;
}

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv);
  std::string directory = argc > 1 ? argv[1] : "books";

  auto texts =
      troupe::data::read(directory).normalize().map<&strip_notes>().filter<&long_enough>().deduplicate();

  troupe::data::Tokenizer tokenizer = texts.train_tokenizer(2000);
  tokenizer.save("tokenizer.json");

  long tokens = 0;
  for (const troupe::data::Batch& batch : texts.tokenize(tokenizer).pack(128).shuffle(1).batch(32))
    for (bool is_text : batch.mask.span<const bool>()) tokens += is_text;
  std::printf("data: ok, %ld tokens\n", tokens);

  troupe::data::Prepared rows = texts.tokenize(tokenizer).pack(128).prepare();
  troupe::data::Batch batch = rows.batch(/*seed=*/1, /*number=*/10, /*size=*/32);
  return batch.tokens.size(0) == 32 && tokens > 0 ? 0 : 1;
}
