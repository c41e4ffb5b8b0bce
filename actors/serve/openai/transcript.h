// Collects the texts of a request or of a response for a judge. It knows no API: every string in the JSON is
// text, unless its key marks it as an identifier or as media.
//
// Pure. Thread: one at a time. Errors: ApiError.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::serve {

class Transcript {
 public:
  // Joins all texts of the request, one on each line. Throws if the body is not JSON or has token ids.
  void add_request(const std::string& body);
  // Each choice, tool call or other field has its own text, which later calls continue. Data that is not JSON
  // is text as a whole.
  void add_response(const std::string& data);
  void add_events(std::string_view events);  // Complete server-sent events.

  std::size_t new_bytes() const { return new_bytes_; }
  // Returns the texts that have grown since the last call. With a `window` of 0 they are whole. Otherwise,
  // their new parts are cut into pieces of at most that many bytes, which overlap by about a quarter.
  std::vector<std::string> take(std::size_t window);

 private:
  struct Text {
    std::string bytes;
    std::size_t taken = 0;
  };
  void append(const std::string& field, std::string_view text);

  std::map<std::string, Text> texts_;
  std::size_t new_bytes_ = 0;
};

}  // namespace troupe::serve
