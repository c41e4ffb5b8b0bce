// Records in the memory of a process, as rows of blocks. Selecting or reordering rows copies no data.
//
// A block is an Arrow IPC stream with one record batch, or JSON Lines where that saves the need for Python.
// In an object, it is followed by the tag of each row, by its description, and by a trailer with the sizes.
//
// A request to Python describes a set of rows by `parts`, each with [is_table, first row, count], and by
// `has_indices`, which says that a last part picks rows among them. A reply describes each of its parts as
// null for lines, or by its `rows`, its `columns` and its `layout` (arrow_layout.h).
//
// A set is a value for one thread at a time. Errors: those of PythonWorker and of <troupe/object.h>.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "actors/data/blocks/selection.h"
#include "actors/data/bridge/python_worker.h"
#include "troupe/detail/record_functions.h"
#include "troupe/object_slice.h"

namespace troupe::data {

struct Origin {
  std::uint64_t piece = 0;  // The ID of the piece of input.
  std::uint64_t line = 0;   // Starts at 0 in that piece.
};

struct RowTag {
  Origin origin;
  std::uint64_t key = 0;  // The place of the row in a random order.
};

// The fields that a step reads.
struct UsedFields {
  std::set<std::string> needed;
  std::set<std::string> optional;
};

class RowSet {
 public:
  // With `is_plain`, Python treats the values as those of a pipeline file (columns.py).
  explicit RowSet(bool is_plain) : is_plain_(is_plain) {}

  // These append rows. There must be a tag for each.
  void add_lines(Buffer lines, std::span<const RowTag> tags);
  void add_reply(const PythonParts& reply, std::size_t part, std::span<const RowTag> tags);
  void add_stored(const Selection& selection);
  void add_slices(const std::vector<ObjectSlice<char>>& slices);
  void add_encoded(const Buffer& encoded);
  void add(const RowSet& other);

  std::size_t size() const { return rows_.size(); }
  bool is_plain() const { return is_plain_; }
  bool has_tables() const;
  std::size_t bytes() const;  // An estimate.
  const RowTag& tag(std::size_t row) const { return rows_[row].tag; }
  std::vector<RowTag> tags() const;
  void set_key(std::size_t row, std::uint64_t key);
  RowSet pick(std::span<const std::size_t> rows) const;
  RowSet slice(std::size_t begin, std::size_t count) const;

  std::vector<std::string> columns() const;  // Of all tables.
  // Returns the columns that have the fields. If one is missing, it returns all, so that errors can list
  // them.
  std::vector<std::string> columns_with(const std::optional<UsedFields>& fields) const;
  // A row of a table has only the columns with the fields.
  std::vector<Record> records(const std::optional<UsedFields>& fields = {},
                              bool is_for_templates = false) const;
  std::string json_lines() const;
  ArrowBatch arrow_batch() const;

  // Returns the description for Python, and appends its parts.
  Record describe(std::vector<Buffer>& parts) const;
  // Runs an operation with these rows as its `input`. The `more` parts follow theirs.
  PythonParts ask_python(std::string_view operation, Record request, std::vector<Buffer> more = {}) const;

  // Copies consecutive rows to one block for each count. With `columns`, a table has only those.
  std::vector<RowSet> compact(const std::vector<std::size_t>& counts, bool has_layout,
                              const std::vector<std::string>* columns = nullptr) const;
  RowSet as_table() const;                                   // Returns one block, with a layout.
  std::string encode() const;                                // Requires a result of compact().
  void store(std::size_t block_bytes, Selection& to) const;  // Blocks that are stored already are not copied.

 private:
  struct Part;
  struct Row {
    std::uint32_t part = 0, index = 0;
    RowTag tag;
  };

  void add_part(std::shared_ptr<const Part> part, std::span<const RowTag> tags);
  bool is_one_block() const;
  std::string suffix() const;
  std::vector<RowSet> gather_in_python(const std::vector<std::size_t>& counts, bool has_layout,
                                       const std::vector<std::string>* columns) const;
  void read_table(const std::optional<UsedFields>& fields, bool is_for_templates,
                  std::span<const std::size_t> rows, std::vector<Record>& records) const;

  bool is_plain_;
  bool has_new_keys_ = false;
  std::vector<std::shared_ptr<const Part>> parts_;
  std::vector<Row> rows_;
};

std::size_t rows_in_reply(const PythonParts& reply, std::size_t part);
Buffer open_bytes(const ObjectRef<std::string>& object);
Buffer data_of_block(const Buffer& encoded);  // Returns the IPC stream or the lines.
StoredRows store_encoded(std::string_view data, std::string_view suffix = {});

}  // namespace troupe::data
