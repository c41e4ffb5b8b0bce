// The files of prepared datasets. docs/design/data.md describes both versions of the format.
//
// Errors: Failure (the disk is full); InvalidArgument if a file is not a dataset or has a later version.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "actors/data/base/unlinked_file.h"
#include "actors/data/rows/example_packer.h"
#include "actors/data/rows/packer.h"

namespace troupe::data {

struct RowsHeader {
  char mark[16] = "troupe rows 1\n";
  std::uint32_t width = 0;  // The bytes of a token.
  std::uint32_t length = 0;
  std::uint64_t rows = 0;
  std::uint64_t field_offsets_at = 0;  // Version 2; 0 without kept fields.
  std::uint64_t metadata_at = 0;       // Version 2.
  char reserved[16] = {};
};

// Writes version 1, which has only tokens. The caller owns it and uses it from one thread.
class RowsWriter {
 public:
  RowsWriter(std::uint32_t length, std::uint32_t tokens_below);
  void add(const RowList& rows);
  void finish();
  std::string path() const { return file_.path(); }

 private:
  UnlinkedFile file_{"troupe-rows"};
  RowsHeader header_;
  std::vector<std::uint32_t> used_;
};

// Writes version 2, which adds loss masks, document boundaries, kept fields and metadata.
class ExampleRowsWriter {
 public:
  ExampleRowsWriter(std::uint32_t length, std::uint32_t tokens_below, Token padding, bool keeps_fields);
  void add(const ExampleRow& row);
  void finish(std::string_view metadata);
  std::uint64_t rows() const { return header_.rows; }
  std::string path() const { return file_.path(); }

 private:
  UnlinkedFile file_{"troupe-rows"};
  std::optional<UnlinkedFile> fields_;
  RowsHeader header_{"troupe rows 2\n"};
  Token padding_;
  std::vector<std::uint64_t> field_offsets_{0};
  std::string buffer_;
};

// Maps a file of either version into memory. Thread-safe. A row that is out of range is an InvalidArgument.
class RowsFile {
 public:
  explicit RowsFile(const std::string& path);
  ~RowsFile();
  RowsFile(const RowsFile&) = delete;
  RowsFile& operator=(const RowsFile&) = delete;
  std::uint64_t rows() const { return header_.rows; }
  std::uint32_t length() const { return header_.length; }
  void add(std::uint64_t row, RowList& to) const;
  // Fills one value for each token of the row.
  void read_masks(std::uint64_t row, std::span<bool> loss_mask, std::span<std::int32_t> positions) const;
  std::string_view kept_fields(std::uint64_t row) const;
  std::string_view metadata() const;

 private:
  bool has_valid_layout();
  const char* row_start(std::uint64_t row) const;
  std::uint32_t used_tokens(std::uint64_t row) const;

  const char* bytes_ = nullptr;
  std::size_t size_ = 0;
  RowsHeader header_;
  bool has_masks_ = false;
  std::uint64_t stride_ = 0;
};

}  // namespace troupe::data
