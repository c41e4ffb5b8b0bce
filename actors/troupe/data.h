// Distributed data pipelines from text files to batches of tokens. Link troupe::data.
//
//   auto batches = troupe::data::read("books/*.txt.gz").map<&clean>().filter<&good>().deduplicate()
//                      .tokenize(tokenizer).pack(512).shuffle(seed).batch(32);
//   for (const troupe::data::Batch& batch : batches) train(batch.tokens, batch.mask);
//
// A pipeline is lazy and can be copied and reused. Its last call, or the loop, runs it on all free CPUs of
// the cluster. Only a few blocks of 2 MiB are in flight at a time, regardless of the file sizes. All nodes
// must see the input files. If a worker dies, no record is lost or duplicated. Records keep their order in
// the files.
//
// Any thread may use a pipeline, but each loop belongs to one thread. NotFound and InvalidArgument name the
// file and line. The errors of remote functions can also occur.
#pragma once

#include <cstdint>
#include <functional>
#include <iterator>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "troupe/detail/data_arguments.h"
#include "troupe/detail/data_chain.h"
#include "troupe/tensor.h"
#include "troupe/tokenizer.h"

namespace troupe::data {

struct BrokenRecord {
  std::string file;
  std::uint64_t line = 0;  // Starts at 1, and refers to the decompressed text.
  std::string problem, text;
};

// The counts of one step in a pipeline of records (<troupe/records.h>).
struct StepReport {
  std::string name;
  std::uint64_t input = 0, output = 0;
  std::map<std::string, std::uint64_t>
      notes;  // The number of records that were malformed, truncated and so on.
};

struct Report {
  std::uint64_t bytes = 0, all_bytes = 0;  // Input bytes read so far, and in total.
  std::uint64_t records = 0;               // Records read, including the dropped records counted below.
  std::uint64_t filtered = 0, duplicates = 0, broken = 0;
  std::uint64_t tokens = 0;
  std::vector<BrokenRecord> examples;      // The first malformed records.
  std::vector<std::string> skipped_files;  // Companion files in the input directories, such as a README.
  std::vector<std::string>
      damaged_files;  // For each file that skip_damaged_files() skipped, its path and the cause.
  std::vector<StepReport> steps;
  std::uint64_t cached_blocks = 0;  // Blocks that an earlier run has processed.
};

// Configures how files are read.
class ReadOptions {
 public:
  // By default, the extension before that of a compression selects the format: .csv and .tsv are CSV; .json,
  // .jsonl and .ndjson are JSON Lines or a JSON array. Other formats are detected from the content.
  ReadOptions& format(Format value) {
    settings_.format = value;
    return *this;
  }
  // Sets what one record of a text file is (default: a line). Empty records are skipped.
  ReadOptions& unit(Unit value) {
    settings_.unit = value;
    return *this;
  }
  // Names the column or field that holds the text (default: "text"). A dot selects a nested field.
  ReadOptions& column(std::string value) {
    settings_.column = std::move(value);
    return *this;
  }
  // Names the columns of CSV files that have no header.
  ReadOptions& column_names(std::vector<std::string> value) {
    settings_.column_names = std::move(value);
    return *this;
  }
  // Names the member of a JSON document that has the records, as "data" does for {"data": [...]}.
  ReadOptions& field(std::string value) {
    settings_.field = std::move(value);
    return *this;
  }
  // Selects one of the configurations that the dataset card declares.
  ReadOptions& config(std::string value) {
    settings_.config = std::move(value);
    return *this;
  }
  // Leaves out the files and subdirectories of a dataset directory that match one of these glob patterns.
  ReadOptions& ignore(std::vector<std::string> patterns) {
    settings_.ignored = std::move(patterns);
    return *this;
  }
  // Fails a run that drops a larger share of its records as malformed, or because they cannot become rows
  // (default: 0.5). Records that a filter removes do not count. Unless you set this limit, the first
  // exception of a function fails the run. With it, the function's record counts as malformed.
  ReadOptions& max_dropped_fraction(double value) {
    settings_.max_dropped_fraction = value;
    settings_.allows_failures = value > 0;
    return *this;
  }
  // Selects one split of a dataset directory, such as "train". With "all", all data files are read together.
  ReadOptions& split(std::string value) {
    settings_.split = std::move(value);
    return *this;
  }
  // Sets whether double quotes enclose CSV fields (standard) or are ordinary text (none). The default is like
  // standard, but reports a TSV row as malformed if its lines could also be rows without quoting.
  ReadOptions& quoting(Quoting value) {
    settings_.quoting = value;
    return *this;
  }
  // Sets the separator of CSV files (default: a tab for .tsv files, otherwise a comma).
  ReadOptions& separator(char value) {
    settings_.separator = value;
    return *this;
  }
  // Takes an iconv name such as "windows-1252" or "utf-16" (default: UTF-8, with or without a BOM).
  ReadOptions& encoding(std::string value) {
    settings_.encoding = std::move(value);
    return *this;
  }
  // Makes a malformed record an error. By default, it is counted and skipped.
  ReadOptions& strict() {
    settings_.is_strict = true;
    return *this;
  }
  // Skips the rest of a file that is truncated, corrupt or in an unsupported format, and reports it. Records
  // that were read before the damage was detected are kept. By default, such a file is an error.
  ReadOptions& skip_damaged_files() {
    settings_.skips_damaged_files = true;
    return *this;
  }
  // Writes each malformed record and its location to this file as JSON Lines.
  ReadOptions& bad_records_path(std::string path) {
    settings_.aside = std::move(path);
    return *this;
  }
  // Sets the CPUs that each block reserves (default: 1). With 2 or more, that many threads share the block
  // and call the map and filter functions concurrently.
  ReadOptions& cpus(double value) {
    settings_.cpus = value;
    return *this;
  }
  // Calls the function about twice a second and at the end. The default shows a status line on a terminal and
  // warns about malformed records.
  ReadOptions& on_progress(std::function<void(const Report&)> value) {
    on_progress_ = std::move(value);
    return *this;
  }

  // Returns the splits of a dataset directory or a dataset on the Hub, or nothing if it is not divided.
  std::vector<std::string> splits_of(const std::string& place) const;

 private:
  friend class Texts;
  friend class Records;
  detail::Settings settings_;
  std::function<void(const Report&)> on_progress_;
};

struct Batch {
  Tensor tokens;  // i32 [rows, length]
  Tensor mask;    // A boolean tensor of the same shape, which is false for padding.
};

// Rows for fine-tuning. All tensors have the shape [rows, length].
struct TrainingBatch {
  Tensor tokens;     // i32
  Tensor mask;       // Boolean; false for padding.
  Tensor loss_mask;  // Boolean; true for the tokens to predict.
  Tensor positions;  // i32; 0 at the start of each row, of each document and of the padding.
};

// A tokenized dataset that is cached as a blob. The cache key covers the input files, the program with its
// libraries, the pipeline and its declared dependencies. The cache keeps the last 32 datasets.
class Prepared {
 public:
  // Opens a dataset by its name() on any node, and fetches it if necessary. On the machine that pinned it,
  // the pinned name works too. Throws NotFound.
  explicit Prepared(const std::string& name);
  const std::string& name() const { return name_; }
  std::uint64_t rows() const;
  std::uint32_t length() const;
  Batch take(std::span<const std::uint64_t> rows) const;
  // Returns a batch by its index over all epochs. The result depends only on the arguments.
  Batch batch(std::uint64_t seed, std::uint64_t number, std::uint32_t size) const;
  // These are like take() and batch(), but also return the loss mask and the document boundaries.
  TrainingBatch take_for_training(std::span<const std::uint64_t> rows) const;
  TrainingBatch training_batch(std::uint64_t seed, std::uint64_t number, std::uint32_t size) const;
  // Returns the kept fields of the documents that start in a row, as JSON Lines.
  std::string_view kept_fields(std::uint64_t row) const;
  // Returns a JSON object that describes how the rows were made. It is empty for a pipeline of texts.
  std::string_view metadata() const;
  // Keeps the dataset until it is deleted, under a name such as "chat" or "chat/validation". This replaces an
  // earlier dataset with that name.
  void pin(const std::string& name) const;

 private:
  struct State;
  std::string name_;
  std::shared_ptr<const State> state_;
};

class Batches;

class Rows {
 public:
  Rows(detail::Chain chain, Tokenizer tokenizer, std::uint32_t length, bool pads);
  // Shuffles the rows in the same order as Trainer does. This prepares the dataset first.
  Rows shuffle(std::uint64_t seed) const;
  Batches batch(std::uint32_t rows) const;  // The last batch may be smaller.
  // Runs the pipeline, unless its result is cached.
  Prepared prepare() const;
  // Runs the pipeline even if its result is cached, and replaces the cached result.
  Prepared rebuild() const;

 private:
  Prepared build(bool may_use_cache) const;
  friend class Batches;
  detail::Chain chain_;
  Tokenizer tokenizer_;
  std::uint32_t length_ = 0;
  bool pads_ = false, is_shuffled_ = false;
  std::uint64_t seed_ = 0;
};

// A single-pass range over the batches of one epoch.
class Batches {
 public:
  class Iterator {
   public:
    using iterator_category = std::input_iterator_tag;
    using value_type = Batch;
    using difference_type = std::ptrdiff_t;
    using pointer = const Batch*;
    using reference = const Batch&;

    const Batch& operator*() const;
    const Batch* operator->() const { return &**this; }
    Iterator& operator++();
    void operator++(int) { ++*this; }
    bool operator==(const Iterator& other) const { return state_ == other.state_; }

   private:
    friend class Batches;
    struct State;
    std::shared_ptr<State> state_;
  };
  Batches(Rows rows, std::uint32_t size) : rows_(std::move(rows)), size_(size) {}
  Iterator begin() const;
  Iterator end() const { return {}; }

 private:
  Rows rows_;
  std::uint32_t size_;
};

class Tokens {
 public:
  Tokens(detail::Chain chain, Tokenizer tokenizer)
      : chain_(std::move(chain)), tokenizer_(std::move(tokenizer)) {}
  // Concatenates the texts, each followed by eos_id(). The last row holds the remainder.
  Rows pack(std::uint32_t length) const { return {chain_, tokenizer_, length, false}; }
  // Starts each text in a new row, and pads with eos_id().
  Rows pad(std::uint32_t length) const { return {chain_, tokenizer_, length, true}; }

 private:
  detail::Chain chain_;
  Tokenizer tokenizer_;
};

// A dataset with one text per record.
class Texts {
 public:
  Texts(std::vector<std::string> places, const ReadOptions& options);

  // F takes a string and returns a string or an optional string; an empty optional drops the record. For
  // exceptions, see ReadOptions::max_dropped_fraction(). F must depend only on its argument.
  template <auto F>
  Texts map() const {
    return with(detail::known<&detail::bind_nothing<&detail::map_text<F>>>.step());
  }
  // Keeps the records for which F returns true.
  template <auto F>
  Texts filter() const {
    return with(detail::known<&detail::bind_nothing<&detail::filter_text<F>>>.step());
  }
  // These overloads call F(text, arguments...). The arguments are copied to the workers with each block, and
  // are part of the cache key. Throws InvalidArgument if an argument refers to an object or a GPU tensor.
  template <auto F, class First, class... Rest>
  Texts map(const First& first, const Rest&... rest) const {
    return with(detail::step_with_arguments<F, detail::StepRole::map>(first, rest...));
  }
  template <auto F, class First, class... Rest>
  Texts filter(const First& first, const Rest&... rest) const {
    return with(detail::step_with_arguments<F, detail::StepRole::filter>(first, rest...));
  }
  // Applies Unicode NFC, collapses spaces, trims each line, and collapses runs of empty lines.
  Texts normalize() const { return with({detail::StepKind::tidy}); }
  // Drops exact duplicates of earlier texts, compared at this stage of the pipeline.
  Texts deduplicate() const { return with({detail::StepKind::deduplicate}); }
  // Drops near duplicates: texts whose n-grams of `words` words have at least this Jaccard similarity to an
  // earlier text, as estimated by MinHash with 128 hashes.
  Texts deduplicate(double similarity, std::uint32_t words = 3) const;

  // Declares a file, directory or pattern that the functions read. If it changes, the cache is not used.
  Texts depends_on_file(const std::string& path) const;
  // Declares a value that is not an argument but affects the functions, such as a model version. Each value
  // has its own cached result.
  Texts depends_on_value(const std::string& value) const;

  Tokens tokenize(const Tokenizer& tokenizer) const { return {chain_, tokenizer}; }
  // Trains a tokenizer with at most `vocab_size` tokens.
  Tokenizer train_tokenizer(std::uint32_t vocab_size) const;
  // Calls a function in this process for each text, in order.
  Report for_each(const std::function<void(std::string_view)>& use) const;

 private:
  Texts with(detail::Step step) const;
  detail::Chain chain_;
};

// Reads files, directories (recursively), s3:// URLs and glob patterns such as "books/**/*.txt".
inline Texts read(std::vector<std::string> paths, const ReadOptions& options = {}) {
  return {std::move(paths), options};
}
template <class Path>
  requires std::is_convertible_v<Path, std::string>
Texts read(const Path& path, const ReadOptions& options = {}) {
  return {std::vector<std::string>{path}, options};
}

}  // namespace troupe::data
