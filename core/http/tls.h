// TLS for the HTTP server: certificates, and the encryption layer of one connection.
#pragma once

#include <ctime>
#include <memory>
#include <string>
#include <string_view>

#include "core/base/error.h"

namespace troupe {

struct TlsFiles {
  std::string certificate;  // A PEM file with the certificate, followed by its chain.
  std::string key;          // A PEM file. If it is empty, the key is in the certificate's file.
};

class TlsIdentity;

// The TLS session of one client. Owner and thread: its connection.
class Tls {
 public:
  explicit Tls(const TlsIdentity& identity);
  ~Tls();
  Tls(const Tls&) = delete;
  Tls& operator=(const Tls&) = delete;

  enum class State { open, ended, failed };
  // Decrypts bytes from the socket, and appends the plaintext.
  State open(std::string_view wire, std::string& plain);
  // Encrypts the plaintext, and appends it together with pending protocol messages.
  void seal(std::string_view plain, std::string& wire);
  // Returns the close_notify alert, without which a client cannot distinguish a close from truncation.
  std::string end();
  // Returns whether a connection's first byte starts a TLS handshake.
  static bool begins_with(char first) { return first == 0x16; }

 private:
  struct Parts;
  void take(std::string& wire);  // Appends the pending output.
  std::unique_ptr<Parts> parts_;
};

// A server's certificate and key. Immutable and thread-safe.
class TlsIdentity {
 public:
  // Fails with invalid_argument, and names the file and the problem.
  static Result<std::shared_ptr<const TlsIdentity>> load(const TlsFiles& files);
  ~TlsIdentity();
  TlsIdentity(const TlsIdentity&) = delete;
  TlsIdentity& operator=(const TlsIdentity&) = delete;
  // Returns whether the files have changed since load(), as after a renewal.
  bool is_outdated() const;

 private:
  friend class Tls;
  explicit TlsIdentity(TlsFiles files);
  Result<void> read();
  std::time_t written() const;

  TlsFiles files_;
  std::time_t written_ = 0;
  struct Context;
  std::unique_ptr<Context> context_;
};

}  // namespace troupe
