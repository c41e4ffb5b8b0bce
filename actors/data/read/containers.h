// Converts archives of records to JSON Lines, with one line for each record. A conversion starts at
// the first read. Ownership, threads and errors are those of Bytes.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "actors/data/read/bytes.h"
#include "troupe/detail/data_chain.h"

namespace troupe::data {

class Container : public Bytes {
 public:
  std::size_t read(char* to, std::size_t max_size) final {
    while (consumed_ == lines_.size()) {
      consumed_ = 0;
      lines_.clear();
      has_ended_ = has_ended_ || !convert_more(lines_);
      if (has_ended_) return 0;
    }
    std::size_t size = lines_.copy(to, max_size, consumed_);
    consumed_ += size;
    return size;
  }

 private:
  virtual bool convert_more(std::string& lines) = 0;  // Returns false at the end.

  std::string lines_;
  std::size_t consumed_ = 0;
  bool has_ended_ = false;
};

// Consecutive members with the same name up to the first dot form a record, with one field per extension.
std::unique_ptr<Bytes> open_webdataset(const File& file, const detail::Settings& settings,
                                       std::unique_ptr<Bytes> source);
// Each extracted page becomes a record with the fields text, url, date, id and language.
std::unique_ptr<Bytes> open_wet(const File& file, std::unique_ptr<Bytes> source);

}  // namespace troupe::data
