// An HTTP client for tests that sends exactly the given bytes.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace troupe {

class RawClient {
 public:
  explicit RawClient(std::uint16_t port);
  ~RawClient();
  RawClient(const RawClient&) = delete;
  RawClient& operator=(const RawClient&) = delete;

  void send(std::string_view bytes) const;
  void end_sending() const;
  // Reads until the server sends `mark` or closes the connection. Consumes and returns the bytes.
  std::string read_until(std::string_view mark);
  // Reads one complete response that has a Content-Length.
  std::string read_answer();
  std::string read_all() { return read_until({}); }

 private:
  int socket_;
  std::string seen_;
};

}  // namespace troupe
