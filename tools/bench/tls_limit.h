// Estimates the best rate that an encrypted transfer can reach between two test hosts that share two cores.
#pragma once

#include <cstddef>
#include <string>

namespace troupe::bench {

// Returns the rate in GB/s of an idealized transfer of `size` bytes to `far_host`, an address in the network
// namespace file `far_namespace`. The sender encrypts with AES-128-GCM and copies nothing. The receiver
// copies the bytes once, out of the socket, and decrypts them. There is no TLS protocol, and the received
// bytes are not valid. `size` must be a multiple of 2 MiB. Not thread-safe. Aborts if a system call fails.
double tls_limit_gbps(std::size_t size, const std::string& far_namespace, const std::string& far_host);

}  // namespace troupe::bench
