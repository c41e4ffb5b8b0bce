// Distributed data pipelines of records with fields, for fine-tuning data, cleaning and batch inference. Link
// troupe::data. The header needs nlohmann/json.
//
//   troupe::data::Prepared rows = troupe::data::read_records("chats/*.parquet")
//       .filter({.field = "score", .min = 3})
//       .tokenize({.tokenizer = "HuggingFaceTB/SmolLM2-135M-Instruct", .length = 2048})
//       .prepare();
//
// A pipeline is lazy and immutable, and copies are cheap. Any thread may use it. It runs like a pipeline of
// texts (<troupe/data.h>): records keep their order unless a step says otherwise, memory use is bounded, and
// a worker's death neither loses nor duplicates a record. A field name can be a path such as "meta.url" or
// "messages.0.content".
//
// Errors: InvalidArgument and NotFound, and the errors of remote functions and actors.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "troupe/data.h"
#include "troupe/detail/record_functions.h"

namespace troupe::data {

namespace detail {
struct RecordPipeline;
}

// A record passes if its field satisfies all members that are set. A null value passes only none_of.
struct FieldCondition {
  std::string field;
  std::optional<double> min{}, max{};  // Inclusive. A string is parsed as a number.
  std::optional<std::size_t> min_length{},
      max_length{};  // The characters of a string or the items of a list.
  std::vector<Record> one_of{}, none_of{};
};

enum class FieldType : std::uint8_t { integer, number, boolean, string };

struct PythonFunction {
  // "FILE.py:NAME" or "MODULE:NAME", relative to the current directory, which all nodes must see. A class is
  // instantiated once per process, and its instance is called.
  std::string target;
  Record arguments = Record::object();  // Keyword arguments of the function or of the class's constructor.
};

struct BatchOptions {
  std::size_t batch_size = 64;  // The last batch of a file can be smaller.
  std::size_t concurrency = 1;  // The number of actors.
  double cpus = 1, gpus = 0;    // Of each actor.
};

// How a Python function gets a batch: as a dict of lists or of NumPy arrays, a DataFrame, or a Table.
enum class BatchFormat : std::uint8_t { lists, numpy, pandas, pyarrow };

// What happens to a record that is longer than a row, unless the packing is `concatenate`.
enum class Overflow : std::uint8_t { truncate, truncate_left, drop };

struct TokenizeOptions {
  // A model directory or a name on the Hugging Face Hub, which transformers loads, or a bare tokenizer.json.
  std::string tokenizer;
  std::uint32_t length = 0;  // Of a row. Required.
  Packing packing = Packing::none;
  Overflow overflow = Overflow::truncate;
  // The fields to tokenize: text, messages, or both prompt and completion. By default, a record uses the
  // first of "messages", "prompt" with "completion", "text", and the ShareGPT and Alpaca layouts that it has.
  std::string text{}, messages{}, prompt{}, completion{};
  std::string chat_template{};                   // Jinja source that replaces the model's template.
  Record template_arguments = Record::object();  // Variables for the template, such as enable_thinking.
  bool loss_on_all_tokens = false;               // By default, only assistant turns and completions count.
  // Whether EOS follows a text or completion. By default it does, unless the tokenizer ends texts itself.
  std::optional<bool> append_eos{};
  std::vector<std::string> keep{};  // Fields to store with the rows, such as an id or a label.
};

struct WriteOptions {
  Format format = Format::parquet;          // Or json_lines.
  std::uint64_t shard_size = 256ULL << 20;  // Measured in memory, without compression.
  bool gzip = false;                        // For JSON Lines. Parquet always uses zstd.
  bool overwrite = false;                   // Replaces the output of an earlier write() in the directory.
  bool resume = true;                       // Reuses what the functions of an interrupted run returned.
};

struct SplitOptions {
  double validation_fraction = 0.01;
  std::uint64_t seed = 0;
  std::string field{};  // Records with equal values stay together. By default, the whole record is compared.
};

struct SortKey {
  std::string field;
  bool descending = false;
};

struct DecontaminateOptions {
  // The fields to compare. By default, they are the conversation, the prompt and completion, or the text.
  std::string field{}, reference_field{};
  double similarity = 0.8;  // The share of a reference text's n-grams that makes a record contaminated.
  std::uint32_t words = 3;  // Of an n-gram.
};

class TokenizedRecords;
struct RecordSplits;
struct MixInput;
struct NamedRecords;

class Records {
 public:
  Records(std::vector<std::string> places, const ReadOptions& options);
  // Interleaves the records in proportion to the weights. It stops when the first input runs out. With
  // `repeats`, inputs start again until each has run out once.
  // The read options strict() and bad_records_path() of an input apply to all inputs.
  static Records mix(const std::vector<MixInput>& inputs, bool repeats = false);

  // A missing field becomes null, and is reported. The run fails if no record has it, also for drop().
  Records select(const std::vector<std::string>& fields) const;
  Records drop(const std::vector<std::string>& fields) const;
  Records rename(const std::string& from, const std::string& to) const;
  Records cast(const std::string& field, FieldType type) const;
  Records filter(const FieldCondition& condition) const;
  // These limits replace those of the condition unless they are null. They can be any 64-bit integers, or
  // strings such as "2026-07-26" for dates and times.
  Records filter(const FieldCondition& condition, const Record& min, const Record& max) const;
  Records normalize(const std::string& field) const;  // As Texts::normalize().
  // Replaces the fields of the ShareGPT or Alpaca layout by "messages".
  Records to_messages() const;

  // These call F(record, arguments...). For map(), F returns a Record or an optional one. For flat_map(), it
  // returns a range of records. An exception fails the run, unless ReadOptions::max_dropped_fraction() is
  // set.
  template <auto F, class... Args>
  Records map(const Args&... arguments) const {
    return with(detail::per_record_step<F, detail::RecordRole::map>("map", arguments...));
  }
  template <auto F, class... Args>
  Records filter(const Args&... arguments) const {
    return with(detail::per_record_step<F, detail::RecordRole::filter>("filter", arguments...));
  }
  template <auto F, class... Args>
  Records flat_map(const Args&... arguments) const {
    return with(detail::per_record_step<F, detail::RecordRole::flat_map>("flat_map", arguments...));
  }
  // The function takes a dict. For python_map(), it returns the fields to add or replace.
  Records python_map(const PythonFunction& function) const;
  Records python_filter(const PythonFunction& function) const;
  Records python_flat_map(const PythonFunction& function) const;

  // Each actor of a pool constructs the method's class from the arguments. The method takes and returns a
  // std::vector<Record>. Or it takes an ArrowBatch, and returns one with the columns to add or replace, which
  // needs pyarrow. A batch is repeated if its actor dies. If exceptions are allowed, a batch that fails is
  // halved until the records at fault are found.
  template <auto Method, class... Args>
  Records map_batches(const BatchOptions& options, const Args&... arguments) const {
    using Arguments = std::tuple<detail::StoredArgument<Args>...>;
    return on_pool(detail::per_batch_step<Method>(Arguments(arguments...)), options);
  }
  // The function takes a dict of lists. It returns a dict of columns to add or replace, or a list of records.
  Records python_map_batches(const PythonFunction& function, const BatchOptions& options = {}) const;
  Records python_map_batches(const PythonFunction& function, const BatchOptions& options,
                             BatchFormat format) const;

  // Drops records whose field equals that of an earlier record. Without a field, whole records are compared.
  Records deduplicate(const std::string& field = {}) const;
  // Drops near duplicates of a string or a conversation, as Texts::deduplicate() does.
  Records deduplicate(const std::string& field, double similarity, std::uint32_t words = 3) const;
  // Drops the records that contain a text of `reference`, such as a test split, exactly or nearly.
  Records decontaminate(const Records& reference, const DecontaminateOptions& options = {}) const;
  Records take(std::uint64_t count) const;

  // The results of these steps depend only on the seed and the order of their input. All but the first read
  // their whole input before they return a record, and keep it in the object stores, which spill to disk.
  Records sample_fraction(double fraction, std::uint64_t seed = 0) const;  // Keeps the order.
  Records sample(std::uint64_t count, std::uint64_t seed = 0) const;       // In a random order.
  Records shuffle(std::uint64_t seed = 0) const;
  // The sort is stable. Numbers precede strings, which are compared by code point. Nulls are always last.
  Records sort(const std::vector<SortKey>& keys) const;

  // Assigns records by a hash, so that a record stays in its split when the dataset grows. The two results
  // share one pass over the functions before this step, so those need not be deterministic.
  RecordSplits split(const SplitOptions& options) const;

  // As in Texts, these declare the inputs of functions for the cache.
  Records depends_on_file(const std::string& path) const;
  Records depends_on_value(const std::string& value) const;

  TokenizedRecords tokenize(const TokenizeOptions& options) const;
  // Calls a function in this process for each record, in order.
  Report for_each(const std::function<void(Record)>& use) const;
  // Writes part-00000.parquet and further shards, and then the file _SUCCESS. Throws AlreadyExists if the
  // directory, which can be an s3:// URL, is not empty, and InvalidArgument if no record remains.
  Report write(const std::string& directory, const WriteOptions& options = {}) const;
  // Writes each split to a subdirectory. The splits share the results of map_batches. No split appears
  // before all are computed, and each has its own _SUCCESS file.
  static std::vector<Report> write_splits(const std::vector<NamedRecords>& splits,
                                          const std::string& directory, const WriteOptions& options = {});

 private:
  explicit Records(detail::RecordPipeline pipeline);
  Records with(detail::RecordStep step) const;
  Records on_pool(detail::RecordStep step, const BatchOptions& options) const;
  std::shared_ptr<const detail::RecordPipeline> pipeline_;
};

struct RecordSplits {
  Records train, validation;
};

struct MixInput {
  Records records;
  double weight = 1;
};

struct NamedRecords {
  std::string name;
  Records records;
};

class TokenizedRecords {
 public:
  // Runs the pipeline, unless its result is cached. Throws InvalidArgument if no record remains.
  Prepared prepare() const { return build(true); }
  Prepared rebuild() const { return build(false); }  // Uses no cached result.

  // Names the token that ends a text, instead of the tokenizer's own.
  TokenizedRecords eos(std::string token) const;
  // Sets the day, as YYYY-MM-DD, that the chat template prints instead of today's date.
  TokenizedRecords date(std::string day) const;
  // Puts only the last answer of a conversation in the loss. Otherwise, an earlier answer that the chat
  // template rewrites, as that of Qwen 3 does, gets a row of its own.
  TokenizedRecords last_turn_only(bool value = true) const;

 private:
  friend class Records;
  TokenizedRecords(std::shared_ptr<const detail::RecordPipeline> pipeline, TokenizeOptions options)
      : pipeline_(std::move(pipeline)), options_(std::move(options)) {}
  Prepared build(bool may_use_cache) const;
  std::shared_ptr<const detail::RecordPipeline> pipeline_;
  TokenizeOptions options_;
  std::string eos_, date_;
  bool is_last_turn_only_ = false;
};

// Reads the same inputs as read(). A line of plain text becomes a record with the field "text", and all CSV
// values are strings. ReadOptions::column() has no effect.
inline Records read_records(std::vector<std::string> paths, const ReadOptions& options = {}) {
  return {std::move(paths), options};
}
template <class Path>
  requires std::is_convertible_v<Path, std::string>
Records read_records(const Path& path, const ReadOptions& options = {}) {
  return {std::vector<std::string>{path}, options};
}

}  // namespace troupe::data
