// Opens a connection within the cluster: the proof of a token (proof.h), inside TLS if the server requires
// it.
//
// Such a server sends its greeting with kTlsGreetingMagic, and the TLS handshake follows at once. The proof
// covers the session's keys, so a relay that terminates TLS fails it. Unix sockets are never encrypted.
//
// Owner and thread: those of the non-blocking socket. No byte after the handshake is read from a socket
// without TLS. Errors: unauthenticated, or unavailable if the server has disconnected.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "core/auth/proof.h"
#include "core/auth/socket.h"

namespace troupe {

inline constexpr char kTlsGreetingMagic[] = "TROUPE\x02\n";

// A head or a node has a certificate of the cluster's authority, and a worker or a rank does not.
enum class ServerKind : std::uint8_t { daemon, worker };

// Returns whether to admit a client that has proved a derived token. Null admits none.
using ClaimCheck = std::function<bool(const std::string& claim)>;

struct PeerIdentity {
  std::string claim;
  bool is_encrypted = false;
  bool has_certificate = false;  // Whether the client has one. An untrusted certificate is refused.
};

class Handshake {
 public:
  static Result<std::unique_ptr<Handshake>> as_client(int socket, const Token& token, ServerKind server);
  static Result<std::unique_ptr<Handshake>> as_server(int socket, const Token& token, ClaimCheck admits);
  Handshake(const Handshake&) = delete;

  // Returns what to wait for before the next call, or IoWait::none when the peer is authenticated.
  Result<IoWait> advance();
  PeerIdentity peer() const;
  std::unique_ptr<TlsSession> take_tls() { return std::move(tls_); }

 private:
  enum class Stage : std::uint8_t { greeting, tls, proof, finished };

  explicit Handshake(int socket);
  Result<IoWait> send_pending();
  Result<IoWait> read_greeting();
  Result<IoWait> negotiate_tls();
  Result<IoWait> read_proof();
  void apply(const ProofStep& step);
  Error interrupted() const;
  SocketView socket() const { return {socket_, tls_.get()}; }

  int socket_;
  bool is_tcp_ = false;
  ServerKind server_kind_ = ServerKind::daemon;
  std::optional<ClientProof> client_;
  std::optional<ServerProof> server_;
  std::unique_ptr<TlsSession> tls_;
  Stage stage_ = Stage::greeting;
  std::string greeting_;
  std::size_t missing_verdict_ = kProofVerdictBytes;
  std::string pending_;
  std::optional<Error> refusal_;  // It is reported after the peer has been notified.
};

}  // namespace troupe
