// A file of rows: 64 bytes that begin with "troupe rows 1", all tokens, then how many of each row are of
// texts. Tokens have two bytes where all fit, else four.
//
// Errors: Failure (the disk is full); InvalidArgument: it is no such file, or of a later version.
#pragma once

#include <cstdint>
#include <cstdio>
#include <memory>
#include <string>
#include <vector>

#include "actors/data/rows/packer.h"

namespace troupe::data {

// The caller owns it and uses it from one thread. The file is unlinked, so even a killed process leaves
// nothing behind.
class RowsWriter {
 public:
  RowsWriter(std::uint32_t length, std::uint32_t tokens_below);
  void add(const RowList& rows);
  void finish();
  std::string path() const;  // Only this process can open the path.

 private:
  void write(const void* bytes, std::size_t size);

  std::string path_;
  std::unique_ptr<std::FILE, int (*)(std::FILE*)> file_{nullptr, std::fclose};
  std::uint32_t length_, width_;
  std::vector<std::uint32_t> used_;
};

// The file in memory, as far as it is read. Thread: any.
class RowsFile {
 public:
  explicit RowsFile(const std::string& path);
  ~RowsFile();
  RowsFile(const RowsFile&) = delete;
  RowsFile& operator=(const RowsFile&) = delete;
  std::uint64_t rows() const { return rows_; }
  std::uint32_t length() const { return length_; }
  void add(std::uint64_t row, RowList& to) const;  // InvalidArgument: there is no such row

 private:
  const char* bytes_ = nullptr;
  std::size_t size_ = 0;
  std::uint64_t rows_ = 0;
  std::uint32_t length_ = 0, width_ = 0;
};

}  // namespace troupe::data
