// Mutual proof that both ends of a new connection hold the cluster token, without showing it.
//
//   server → client   greeting  magic (8), server's nonce (32)
//   client → server   answer    client's nonce (32), HMAC(token, "client" ‖ both nonces) (32)
//   server → client   verdict   status (1: 0 is welcome), HMAC(token, "server" ‖ both nonces) (32)
//
// HMAC is HMAC-SHA256 (RFC 2104, FIPS 180-4). Nonces are fresh, so nothing recorded is worth anything; the
// labels differ, so nothing reflected is either. It proves who opens the connection; it does not encrypt what
// follows (handshake.h does).
//
// A client with a derived token starts its nonce with kClaimMagic and the length of its claim, and sends the
// claim after the answer. Both HMACs then use the derived token. They also cover the claim and the binding.
//
// Pure state machines without I/O. The caller sends Step::send, feeds what it reads, and stops at `done` or
// `error` (after sending: a refused client is told). When the connection ends before, it reports
// interrupted(). Owner and thread: one connection, one at a time.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>

#include "core/auth/token.h"
#include "core/base/error.h"

namespace troupe {

inline constexpr char kProofMagic[] = "TROUPE\x01\n";
inline constexpr char kClaimMagic[] = "CLAIM\x01\r\n";
inline constexpr std::size_t kProofMagicBytes = 8;
inline constexpr std::size_t kProofNonceBytes = 32;
inline constexpr std::size_t kProofMacBytes = 32;
inline constexpr std::size_t kProofGreetingBytes = kProofMagicBytes + kProofNonceBytes;
inline constexpr std::size_t kProofAnswerBytes = kProofNonceBytes + kProofMacBytes;
inline constexpr std::size_t kProofVerdictBytes = 1 + kProofMacBytes;

using ProofNonce = std::array<std::uint8_t, kProofNonceBytes>;

// The status of a verdict.
enum class Admission : std::uint8_t { welcome, wrong_token, revoked, untrusted_certificate };

struct ProofStep {
  std::string send;            // bytes for the other side, perhaps none
  std::size_t consumed = 0;    // of the bytes fed; what lies behind belongs to what follows the proof
  bool done = false;           // the other side holds the token
  std::optional<Error> error;  // unauthenticated: send, then close
};

class ServerProof {
 public:
  static Result<ServerProof> create(const Token& token);
  ServerProof(const Token& token, const ProofNonce& nonce) : token_(token), nonce_(nonce) {}  // for tests

  // Decides about a client that has proved its claim. Without it, only this server's own token is welcome.
  void admit_with(std::function<Admission(const std::string& claim)> admit) { admit_ = std::move(admit); }
  void bind(std::string channel) { binding_ = std::move(channel); }  // TlsSession::binding()

  std::string greeting() const;  // to be sent first
  std::size_t missing() const;   // The number of bytes that feed() is known to need.
  const std::string& claim() const { return claim_; }
  ProofStep feed(std::span<const std::byte> bytes);
  Error interrupted() const;

 private:
  Token token_;
  ProofNonce nonce_;
  std::function<Admission(const std::string&)> admit_;
  std::string binding_;
  std::string claim_;
  std::string received_;
  bool ended_ = false;
};

// OpenSSL takes a millisecond to prepare its first proof: who forks many processes does that once for all.
void prepare_proofs();

class ClientProof {
 public:
  static Result<ClientProof> create(const Token& token);
  ClientProof(const Token& token, const ProofNonce& nonce) : token_(token), nonce_(nonce) {}  // for tests

  void bind(std::string channel) { binding_ = std::move(channel); }  // Call it before feeding the greeting.
  ProofStep feed(std::span<const std::byte> bytes);
  Error interrupted() const;

 private:
  void read_greeting(ProofStep& step);
  void read_verdict(ProofStep& step);

  enum class State { greeting, verdict, ended };
  Token token_;
  ProofNonce nonce_;
  ProofNonce server_nonce_{};
  std::string binding_;
  std::string received_;
  State state_ = State::greeting;
};

}  // namespace troupe
