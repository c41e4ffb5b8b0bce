// Text in other encodings, as Windows and spreadsheets write it, becomes UTF-8 (iconv).
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace troupe::data {

struct Encoding {
  std::string name;      // as iconv calls it; empty: UTF-8
  std::size_t mark = 0;  // bytes of the mark that says so
};
// As a file's first bytes show. Pure.
Encoding encoding_of(std::string_view begin);

// Owner: whoever reads. Thread: one at a time. What is no character becomes a byte that is no UTF-8.
class Converter {
 public:
  explicit Converter(const std::string& from);  // InvalidArgument: there is no such encoding
  ~Converter();
  Converter(const Converter&) = delete;
  Converter& operator=(const Converter&) = delete;
  void add(std::string_view bytes, std::string& to);
  bool finish(std::string& to);  // true: it ends within a character, which is marked as wrong too

 private:
  void* state_;
  std::size_t unit_;  // bytes
  std::string rest_;  // a character that is yet to end
};

}  // namespace troupe::data
