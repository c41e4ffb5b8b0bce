// Data: from files to batches of tokens. Needs the library troupe::data.
//
//   auto batches = troupe::data::read("books/*.txt.gz").map<&clean>().filter<&good>().deduplicate()
//                      .tokenise(tokeniser).pack(512).shuffle(seed).batch(32);
//   for (const troupe::data::Batch& batch : batches) train(batch.tokens, batch.mask);
//
// A chain says what is to be done, and may be copied and used again; the last call, or the loop, does it: on
// all CPUs of the cluster that are free, in blocks of 2 MiB, a few of which are under way at a time, whatever
// the size of the files. All nodes must see those. A process that dies meanwhile costs time, but no record,
// and none comes twice. Records keep the order of the files.
//
// Thread: any, a loop belongs to one. Errors: NotFound, InvalidArgument, which name the file and the line;
// those of functions.
#pragma once

#include <cstdint>
#include <functional>
#include <iterator>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "troupe/detail/data_chain.h"
#include "troupe/tensor.h"
#include "troupe/tokeniser.h"

namespace troupe::data {

struct BrokenRecord {
  std::string file;
  std::uint64_t line = 0;  // from 1; of a packed file: once it is unpacked
  std::string problem, text;
};

struct Report {
  std::uint64_t bytes = 0, all_bytes = 0;  // of the files
  std::uint64_t records = 0;               // that were read; these of them were left out:
  std::uint64_t filtered = 0, duplicates = 0, broken = 0;
  std::uint64_t tokens = 0;
  std::vector<BrokenRecord> examples;  // the first broken ones
};

// How files are read. Each call sets one thing.
class ReadOptions {
 public:
  // Default: by the name, with .gz, .zst or .dz behind it or not: .csv and .tsv, .json, .jsonl and .ndjson,
  // all others text.
  ReadOptions& format(Format value) { return settings_.format = value, *this; }
  // What a record of text is. Default: a line. Empty ones are none.
  ReadOptions& unit(Unit value) { return settings_.unit = value, *this; }
  // Of CSV and JSON: what the text is called. Default: "text".
  ReadOptions& column(std::string value) { return settings_.column = std::move(value), *this; }
  // As iconv calls it: "windows-1252". Default: what the file's mark says, else UTF-8.
  ReadOptions& encoding(std::string value) { return settings_.encoding = std::move(value), *this; }
  // A broken record is an error. Default: it is counted and left out.
  ReadOptions& strict() { return settings_.is_strict = true, *this; }
  // Writes broken records to this file, each as a line of JSON with its place.
  ReadOptions& aside(std::string path) { return settings_.aside = std::move(path), *this; }
  // That each block reserves. With 2 or more as many threads of one process share it, and call the functions
  // at the same time. Default: 1.
  ReadOptions& cpus(double value) { return settings_.cpus = value, *this; }
  // Called about every half second and at the end. Default: a line on a terminal, and a warning of broken
  // records.
  ReadOptions& on_progress(std::function<void(const Report&)> value) {
    return on_progress_ = std::move(value), *this;
  }

 private:
  friend class Texts;
  detail::Settings settings_;
  std::function<void(const Report&)> on_progress_;
};

struct Batch {
  Tensor tokens;  // i32 [rows, length]
  Tensor mask;    // boolean, of the same shape: false behind the end of a text
};

// Rows of tokens that lie in a file, which is kept once: a blob, named by the files that it is made from, by
// the program and by what was asked for. The last 32 stay.
class Prepared {
 public:
  // On any node: what name() says. Fetches the file if it is not here. NotFound.
  explicit Prepared(const std::string& name);
  const std::string& name() const { return name_; }
  std::uint64_t rows() const;
  std::uint32_t length() const;
  Batch take(std::span<const std::uint64_t> rows) const;
  // The batch of that number, over all epochs: a function of the seed and the number, whoever asks.
  Batch batch(std::uint64_t seed, std::uint64_t number, std::uint32_t size) const;

 private:
  struct State;
  std::string name_;
  std::shared_ptr<const State> state_;
};

class Batches;

class Rows {
 public:
  Rows(detail::Chain chain, Tokeniser tokeniser, std::uint32_t length, bool pads);
  // In an order of their own, as Trainer has it: prepares the rows first.
  Rows shuffle(std::uint64_t seed) const;
  Batches batch(std::uint32_t rows) const;  // the last one may have fewer
  // Does all the work, unless it was done before.
  Prepared prepare() const;

 private:
  friend class Batches;
  detail::Chain chain_;
  Tokeniser tokeniser_;
  std::uint32_t length_ = 0;
  bool pads_ = false, is_shuffled_ = false;
  std::uint64_t seed_ = 0;
};

// A range for one loop: the batches of one epoch.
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
  Tokens(detail::Chain chain, Tokeniser tokeniser)
      : chain_(std::move(chain)), tokeniser_(std::move(tokeniser)) {}
  // One text after the other, with the tokeniser's end() behind each; the last row has what is left.
  Rows pack(std::uint32_t length) const { return {chain_, tokeniser_, length, false}; }
  // Each text in rows of its own, filled up with end().
  Rows pad(std::uint32_t length) const { return {chain_, tokeniser_, length, true}; }

 private:
  detail::Chain chain_;
  Tokeniser tokeniser_;
};

// Texts that come from files, one record each.
class Texts {
 public:
  Texts(std::vector<std::string> places, const ReadOptions& options);

  // F takes a text and gives another, or an optional one: none is left out. What it throws makes the record a
  // broken one. F must depend on its text alone.
  template <auto F>
  Texts map() const {
    return with(detail::known<&detail::map_text<F>>.step());
  }
  // Leaves out those for which F is false.
  template <auto F>
  Texts filter() const {
    return with(detail::known<&detail::filter_text<F>>.step());
  }
  // NFC; one space between words, none at the ends of lines, and no more than one empty line.
  Texts normalise() const { return with({detail::StepKind::tidy}); }
  // Leaves out texts that are equal, as they are here, to one before.
  Texts deduplicate() const { return with({detail::StepKind::deduplicate}); }
  // Leaves out texts that are much like one before: those that have so much in common of their runs
  // of some words (1: all of them), as far as 128 hashes can tell.
  Texts deduplicate(double similarity, std::uint32_t words = 3) const;

  Tokens tokenise(const Tokeniser& tokeniser) const { return {chain_, tokeniser}; }
  // With that many tokens at most.
  Tokeniser learn_tokeniser(std::uint32_t size) const;
  // Gives the texts to a function of this process, in their order.
  Report for_each(const std::function<void(std::string_view)>& use) const;

 private:
  Texts with(detail::Step step) const;
  detail::Chain chain_;
};

// Files, folders with all that is in them, and patterns such as "books/*.txt".
inline Texts read(std::vector<std::string> places, const ReadOptions& options = {}) {
  return {std::move(places), options};
}
template <class Place>
requires std::is_convertible_v<Place, std::string> Texts read(const Place& place,
                                                              const ReadOptions& options = {}) {
  return {std::vector<std::string>{place}, options};
}

}  // namespace troupe::data
