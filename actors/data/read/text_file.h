// Reads a file as UTF-8 text whose lines end with \n or \r\n. A container such as Parquet gives JSON Lines.
//
// The reader owns it and uses it from one thread. Errors: as Bytes; InvalidArgument if the file is not text.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "actors/data/read/bytes.h"
#include "troupe/detail/data_chain.h"
#include "troupe/text.h"

namespace troupe::data {

class TextFile {
 public:
  TextFile(const File& file, const detail::Settings& settings);
  const std::optional<Format>& container() const { return container_; }
  // Python reads a table, and needs a copy of one that is compressed or remote.
  bool is_local_table() const { return container_ && bytes_->is_local_file(); }
  std::string_view head() const { return begin_; }  // The first text, until read() is called.
  bool read(std::string& to);                       // Appends more text. Returns false at the end.
  // Returns whether the stored bytes are the text, apart from a BOM, so that reading can start at any line.
  bool is_plain() const { return bytes_->is_local_file() && !converter_; }
  std::uint64_t position() const { return bytes_->position(); }

 private:
  void take(std::string_view bytes, std::string& to);

  std::unique_ptr<Bytes> bytes_;
  std::optional<Format> container_;
  std::string begin_;  // Text that has been read ahead.
  std::unique_ptr<text::Converter> converter_;
};

}  // namespace troupe::data
