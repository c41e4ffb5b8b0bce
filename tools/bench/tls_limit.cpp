#include "tools/bench/tls_limit.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <openssl/evp.h>
#include <sched.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

#include <array>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <span>
#include <thread>
#include <utility>
#include <vector>

#include "tools/bench/harness.h"

namespace troupe::bench {
namespace {

constexpr std::size_t kLimitConnections = 2;  // With one, the receiver leaves its core partly idle.
constexpr int kLimitRecordBytes = 16 << 10;   // The largest record of TLS.
constexpr std::size_t kLimitBatchBytes = 1 << 20;
constexpr std::size_t kLimitReadBytes = 256 << 10;
constexpr std::size_t kLimitRingBytes = 2 << 20;  // One huge page.

void abort_unless(bool has_succeeded, const char* operation) {
  if (has_succeeded) return;
  std::perror(operation);
  std::abort();
}

class RecordCipher {
 public:
  explicit RecordCipher(bool encrypts) {
    const std::array<unsigned char, 16> key{};
    abort_unless(EVP_CipherInit_ex(context_.get(), EVP_aes_128_gcm(), nullptr, key.data(), nonce_.data(),
                                   encrypts ? 1 : 0) == 1,
                 "EVP_CipherInit_ex");
  }

  // Skips the record's header and tag, which only favors the bound.
  void process(const unsigned char* from, unsigned char* to) {
    int written = 0;
    abort_unless(EVP_CipherInit_ex(context_.get(), nullptr, nullptr, nullptr, nonce_.data(), -1) == 1 &&
                     EVP_CipherUpdate(context_.get(), to, &written, from, kLimitRecordBytes) == 1,
                 "EVP_CipherUpdate");
  }

 private:
  std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> context_{EVP_CIPHER_CTX_new(),
                                                                           EVP_CIPHER_CTX_free};
  std::array<unsigned char, 12> nonce_{};
};

// Returns the local and the remote end of a new connection.
std::pair<int, int> connect_test_hosts(const std::string& far_namespace, const std::string& far_host) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  abort_unless(::inet_pton(AF_INET, far_host.c_str(), &address.sin_addr) == 1, "inet_pton");
  auto* name = reinterpret_cast<sockaddr*>(&address);
  socklen_t length = sizeof address;
  int listener = -1;
  std::thread([&] {
    int network = ::open(far_namespace.c_str(), O_RDONLY | O_CLOEXEC);
    abort_unless(::setns(network, CLONE_NEWNET) == 0, "setns");
    ::close(network);
    listener = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  }).join();
  abort_unless(::bind(listener, name, length) == 0 && ::listen(listener, 1) == 0, "listen");
  abort_unless(::getsockname(listener, name, &length) == 0, "getsockname");
  int local = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  abort_unless(::connect(local, name, length) == 0, "connect");
  int remote = ::accept4(listener, nullptr, nullptr, SOCK_CLOEXEC);
  ::close(listener);
  return {local, remote};
}

// vmsplice() gives the socket references to the pages, so the sender copies nothing. A real sender
// would also have to wait until the socket has released a part of `ring`.
void encrypt_and_send(std::span<const unsigned char> source, unsigned char* ring, int socket) {
  std::array<int, 2> pipe{};
  abort_unless(::pipe2(pipe.data(), O_CLOEXEC) == 0, "pipe2");
  abort_unless(::fcntl(pipe[1], F_SETPIPE_SZ, static_cast<int>(kLimitBatchBytes)) > 0, "F_SETPIPE_SZ");
  RecordCipher cipher(true);
  for (std::size_t batch = 0; batch < source.size(); batch += kLimitBatchBytes) {
    unsigned char* ciphertext = ring + batch % kLimitRingBytes;
    for (std::size_t offset = 0; offset < kLimitBatchBytes; offset += kLimitRecordBytes)
      cipher.process(&source[batch + offset], ciphertext + offset);
    iovec part{ciphertext, kLimitBatchBytes};
    abort_unless(std::cmp_equal(::vmsplice(pipe[1], &part, 1, 0), kLimitBatchBytes), "vmsplice");
    for (std::size_t left = kLimitBatchBytes; left > 0;) {
      ssize_t count = ::splice(pipe[0], nullptr, socket, nullptr, left, 0);
      abort_unless(count > 0, "splice");
      left -= static_cast<std::size_t>(count);
    }
  }
  ::close(pipe[0]);
  ::close(pipe[1]);
}

void receive_and_decrypt(int socket, std::span<unsigned char> target) {
  RecordCipher cipher(false);
  std::vector<unsigned char> ciphertext(kLimitReadBytes);
  for (std::size_t batch = 0; batch < target.size(); batch += kLimitReadBytes) {
    ssize_t count = ::recv(socket, ciphertext.data(), kLimitReadBytes, MSG_WAITALL);
    abort_unless(std::cmp_equal(count, kLimitReadBytes), "recv");
    for (std::size_t offset = 0; offset < kLimitReadBytes; offset += kLimitRecordBytes)
      cipher.process(&ciphertext[offset], &target[batch + offset]);
  }
}

}  // namespace

double tls_limit_gbps(std::size_t size, const std::string& far_namespace, const std::string& far_host) {
  // Later runs reuse these buffers.
  static std::vector<unsigned char> source;
  static std::vector<unsigned char> target;
  source.resize(size, 1);
  target.resize(size, 2);
  const std::size_t all_rings = kLimitConnections * kLimitRingBytes;
  std::unique_ptr<unsigned char, decltype(&std::free)> rings(
      static_cast<unsigned char*>(std::aligned_alloc(kLimitRingBytes, all_rings)), std::free);
  abort_unless(rings != nullptr, "aligned_alloc");
  (void)::madvise(rings.get(), all_rings, MADV_HUGEPAGE);
  std::memset(rings.get(), 3, all_rings);
  const std::size_t share = size / kLimitConnections;
  std::vector<std::thread> threads;
  std::vector<int> sockets;
  double begin = seconds_now();
  for (std::size_t i = 0; i < kLimitConnections; ++i) {
    auto [local, remote] = connect_test_hosts(far_namespace, far_host);
    sockets.insert(sockets.end(), {local, remote});
    threads.emplace_back(encrypt_and_send, std::span(source).subspan(i * share, share),
                         rings.get() + i * kLimitRingBytes, local);
    threads.emplace_back(receive_and_decrypt, remote, std::span(target).subspan(i * share, share));
  }
  for (std::thread& thread : threads) thread.join();
  double seconds = seconds_now() - begin;
  for (int socket : sockets) ::close(socket);
  return static_cast<double>(size) / seconds / 1e9;
}

}  // namespace troupe::bench
