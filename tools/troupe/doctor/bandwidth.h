// Measures the TCP bandwidth between two nodes. Both functions block for a few seconds at most, and throw
// std::runtime_error. Thread-safe.
#pragma once

#include <string>

namespace troupe::tools {

// Sends zeros for a fraction of a second.
void send_test_traffic(const std::string& host, int port);
// Accepts the next connection that carries data, and returns its bytes per second.
double receive_test_traffic(int listener);

}  // namespace troupe::tools
