#include "core/auth/handshake.h"

#include <algorithm>
#include <array>
#include <cerrno>

#include "core/auth/tls_settings.h"

namespace troupe {

Handshake::Handshake(int socket) : socket_(socket) {
  int domain = 0;
  socklen_t size = sizeof domain;
  is_tcp_ = ::getsockopt(socket, SOL_SOCKET, SO_DOMAIN, &domain, &size) != 0 || domain != AF_UNIX;
}

Result<std::unique_ptr<Handshake>> Handshake::as_client(int socket, const Token& token, ServerKind server) {
  auto proof = ClientProof::create(token);
  if (!proof) return proof.error();
  std::unique_ptr<Handshake> handshake(new Handshake(socket));
  handshake->client_ = std::move(*proof);
  handshake->server_kind_ = server;
  return handshake;
}

Result<std::unique_ptr<Handshake>> Handshake::as_server(int socket, const Token& token, ClaimCheck admits) {
  auto proof = ServerProof::create(token);
  if (!proof) return proof.error();
  std::unique_ptr<Handshake> handshake(new Handshake(socket));
  proof->admit_with(
      [&tls = handshake->tls_, own = token.claim(), admits = std::move(admits)](const std::string& claim) {
        if (tls && !tls->certificate_problem().empty()) return Admission::untrusted_certificate;
        if (claim == own) return Admission::welcome;
        if (!admits) return Admission::wrong_token;
        return admits(claim) ? Admission::welcome : Admission::revoked;
      });
  handshake->pending_ = proof->greeting();
  handshake->server_ = std::move(*proof);
  bool uses_tls = handshake->is_tcp_ && is_tls_required();
  if (uses_tls) handshake->pending_.replace(0, kProofMagicBytes, kTlsGreetingMagic);
  handshake->stage_ = uses_tls ? Stage::tls : Stage::proof;
  return handshake;
}

Result<IoWait> Handshake::advance() {
  for (;;) {
    Result<IoWait> wait = send_pending();
    if (refusal_ && (!wait || *wait == IoWait::none)) return *refusal_;
    if (!wait || *wait != IoWait::none || stage_ == Stage::finished) return wait;
    if (stage_ == Stage::greeting)
      wait = read_greeting();
    else
      wait = stage_ == Stage::tls ? negotiate_tls() : read_proof();
    if (!wait || *wait != IoWait::none) return wait;
  }
}

PeerIdentity Handshake::peer() const {
  return {server_ ? server_->claim() : "", tls_ != nullptr, tls_ && tls_->has_peer_certificate()};
}

Error Handshake::interrupted() const {
  if (tls_ && !tls_->failure().empty()) return {ErrorKind::unauthenticated, "TLS failed: " + tls_->failure()};
  if (client_) return client_->interrupted();
  return server_.value().interrupted();
}

Result<IoWait> Handshake::send_pending() {
  while (!pending_.empty()) {
    ssize_t count = socket().send(pending_.data(), pending_.size(), MSG_DONTWAIT);
    if (count < 0 && errno == EAGAIN) return IoWait::writable;
    if (count < 0) return interrupted();
    pending_.erase(0, static_cast<std::size_t>(count));
  }
  return IoWait::none;
}

void Handshake::apply(const ProofStep& step) {
  pending_ += step.send;
  refusal_ = step.error;
  stage_ = step.done || step.error ? Stage::finished : Stage::proof;
}

Result<IoWait> Handshake::read_greeting() {
  std::array<char, kProofGreetingBytes> bytes{};
  ssize_t count = socket().receive(bytes.data(), bytes.size() - greeting_.size(), MSG_DONTWAIT);
  if (count < 0 && errno == EAGAIN) return IoWait::readable;
  if (count <= 0) return interrupted();
  greeting_.append(bytes.data(), static_cast<std::size_t>(count));
  std::string_view magic = std::string_view(greeting_).substr(0, kProofMagicBytes);
  bool offers_tls = std::string_view(kTlsGreetingMagic).starts_with(magic);
  bool is_plain = std::string_view(kProofMagic).starts_with(magic);
  if ((offers_tls || is_plain) && greeting_.size() < kProofGreetingBytes) return IoWait::none;
  if (is_plain && is_tcp_ && is_tls_required())
    return Error(
        ErrorKind::unauthenticated,
        "the server does not use TLS, which this process requires because of TROUPE_TLS or because the "
        "head has used it; restart the process whose setting is outdated");
  if (offers_tls) {
    greeting_.replace(0, kProofMagicBytes, kProofMagic);
    stage_ = Stage::tls;
  } else {
    apply(client_.value().feed(std::as_bytes(std::span(greeting_))));
  }
  return IoWait::none;
}

Result<IoWait> Handshake::negotiate_tls() {
  if (!tls_) {
    auto context = server_ ? current_server_tls_context() : current_tls_context();
    if (!context) return context.error();
    auto session =
        server_ ? context->accept(socket_) : context->connect(socket_, server_kind_ == ServerKind::daemon);
    if (!session) return session.error();
    tls_ = std::move(*session);
  }
  auto wait = tls_->handshake();
  if (!wait && client_ && !tls_->certificate_problem().empty() && !tls_->has_expired_certificate())
    wait.error().message += "; --tls-ca or TROUPE_TLS_CA must name the cluster's certificate authority";
  if (!wait || *wait != IoWait::none) return wait;
  auto binding = tls_->binding();
  if (!binding) return binding.error();
  stage_ = Stage::proof;
  if (server_) server_->bind(*binding);
  if (client_) {
    client_->bind(*binding);
    apply(client_->feed(std::as_bytes(std::span(greeting_))));
  }
  return IoWait::none;
}

Result<IoWait> Handshake::read_proof() {
  std::array<std::byte, kProofAnswerBytes> bytes{};
  std::size_t wanted = std::min(bytes.size(), server_ ? server_->missing() : missing_verdict_);
  ssize_t count = socket().receive(bytes.data(), wanted, MSG_DONTWAIT);
  if (count < 0 && errno == EAGAIN) return IoWait::readable;
  if (count <= 0) return interrupted();
  auto received = std::span(bytes).first(static_cast<std::size_t>(count));
  if (client_) missing_verdict_ -= received.size();
  apply(server_ ? server_->feed(received) : client_.value().feed(received));
  return IoWait::none;
}

}  // namespace troupe
