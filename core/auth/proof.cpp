#include "core/auth/proof.h"

#include <fmt/core.h>
#include <openssl/crypto.h>

#include <algorithm>
#include <cstring>

#include "core/auth/hmac.h"
#include "core/auth/random.h"

namespace troupe {

namespace {

using Mac = std::array<std::uint8_t, kProofMacBytes>;

// Empty when the library fails; then nothing is proved.
std::optional<Mac> mac_of(const Token& token, const char* label, const ProofNonce& server,
                          const ProofNonce& client, const std::string& binding) {
  std::string message = label;
  message.append(reinterpret_cast<const char*>(server.data()), server.size());
  message.append(reinterpret_cast<const char*>(client.data()), client.size());
  message += token.claim() + binding;
  Result<HmacCode> mac = hmac_sha256(token.bytes(), message);
  if (!mac) return std::nullopt;
  return *mac;
}

bool equal(const std::optional<Mac>& mac, const char* bytes) {
  return mac && CRYPTO_memcmp(mac->data(), bytes, mac->size()) == 0;
}

template <class Array>
void append(std::string& text, const Array& bytes) {
  text.append(reinterpret_cast<const char*>(bytes.data()), bytes.size());
}

// Moves bytes from `bytes` to `received` until it has `size`. True when it has.
bool take(std::string& received, std::size_t size, std::span<const std::byte>& bytes, std::size_t& consumed) {
  std::size_t n = std::min(size - received.size(), bytes.size());
  received.append(reinterpret_cast<const char*>(bytes.data()), n);
  bytes = bytes.subspan(n);
  consumed += n;
  return received.size() == size;
}

Error unauthenticated(const std::string& message) { return Error(ErrorKind::unauthenticated, message); }

constexpr char kSameToken[] = "use the head's token file on every machine";

std::string describe_refusal(Admission admission, const Token& token) {
  if (admission == Admission::untrusted_certificate)
    return "the server rejected this process's TLS certificate, which must be valid and issued by the "
           "cluster's "
           "certificate authority";
  if (token.claim().empty())
    return fmt::format("the server rejected this process's cluster token; {}", kSameToken);
  if (admission != Admission::revoked)
    return "the server rejected this process's token, which is mistyped or belongs to another cluster";
  if (token.claim().starts_with("job")) return "this process has the token of a job that has ended";
  return "this token was revoked or replaced; ask an administrator for a new one";
}

}  // namespace

Result<ServerProof> ServerProof::create(const Token& token) {
  ProofNonce nonce;
  Result<void> filled = random_bytes(nonce);
  if (!filled) return filled.error();
  return ServerProof(token, nonce);
}

std::string ServerProof::greeting() const {
  std::string text(kProofMagic, kProofMagicBytes);
  append(text, nonce_);
  return text;
}

ProofStep ServerProof::feed(std::span<const std::byte> bytes) {
  ProofStep step;
  if (ended_) {
    step.error = unauthenticated("the authentication handshake has already finished");
    return step;
  }
  while (missing() > 0) {
    if (!take(received_, received_.size() + missing(), bytes, step.consumed)) return step;
  }
  ended_ = true;
  ProofNonce client;
  std::memcpy(client.data(), received_.data(), client.size());
  std::string claim = received_.substr(kProofAnswerBytes);
  bool is_own = claim == token_.claim();
  Token token = is_own ? token_ : token_.derive(claim);
  std::optional<Mac> own = mac_of(token, "server", nonce_, client, binding_);
  bool is_proved =
      own && (is_own || (admit_ && !claim.empty())) &&
      equal(mac_of(token, "client", nonce_, client, binding_), received_.data() + kProofNonceBytes);
  Admission admission = !is_proved ? Admission::wrong_token : admit_ ? admit_(claim) : Admission::welcome;
  step.send.push_back(static_cast<char>(admission));
  if (admission == Admission::welcome) {
    claim_ = std::move(claim);
    append(step.send, *own);
    step.done = true;
  } else {
    step.send.resize(kProofVerdictBytes);
    step.error =
        unauthenticated(admission == Admission::wrong_token ? "the peer does not have this cluster's token"
                        : admission == Admission::revoked   ? "the token " + claim + " is not valid here"
                                                            : "the peer's TLS certificate is not trusted");
  }
  return step;
}

std::size_t ServerProof::missing() const {
  bool has_claim = received_.size() > kProofMagicBytes && received_.starts_with(kClaimMagic);
  std::size_t claim_size = has_claim ? static_cast<std::uint8_t>(received_[kProofMagicBytes]) : 0;
  return kProofAnswerBytes + claim_size - received_.size();
}

Error ServerProof::interrupted() const {
  return unauthenticated("the peer disconnected before it authenticated with the cluster token");
}

Result<ClientProof> ClientProof::create(const Token& token) {
  ProofNonce nonce;
  Result<void> filled = random_bytes(nonce);
  if (!filled) return filled.error();
  return ClientProof(token, nonce);
}

ProofStep ClientProof::feed(std::span<const std::byte> bytes) {
  ProofStep step;
  if (state_ == State::ended) {
    step.error = unauthenticated("the authentication handshake has already finished");
    return step;
  }
  if (state_ == State::greeting) {
    bool whole = take(received_, kProofGreetingBytes, bytes, step.consumed);
    // Something else than Troupe may send less than a greeting and then wait.
    std::size_t known = std::min(received_.size(), kProofMagicBytes);
    if (std::memcmp(received_.data(), kProofMagic, known) != 0) {
      state_ = State::ended;
      step.error =
          unauthenticated("the peer is not a Troupe server of this version; check the address and port");
    }
    if (!whole || step.error) return step;
    read_greeting(step);
    if (step.error) return step;
  }
  if (take(received_, kProofVerdictBytes, bytes, step.consumed)) read_verdict(step);
  return step;
}

void ClientProof::read_greeting(ProofStep& step) {
  std::memcpy(server_nonce_.data(), received_.data() + kProofMagicBytes, server_nonce_.size());
  received_.clear();
  if (!token_.claim().empty()) {
    std::memcpy(nonce_.data(), kClaimMagic, kProofMagicBytes);
    nonce_[kProofMagicBytes] = static_cast<std::uint8_t>(token_.claim().size());
  }
  std::optional<Mac> own = mac_of(token_, "client", server_nonce_, nonce_, binding_);
  if (!own) {
    state_ = State::ended;
    step.error = unauthenticated("HMAC-SHA256 is not available in this OpenSSL");
    return;
  }
  append(step.send, nonce_);
  append(step.send, *own);
  step.send += token_.claim();
  state_ = State::verdict;
}

void ClientProof::read_verdict(ProofStep& step) {
  state_ = State::ended;
  if (received_[0] != 0) {
    step.error = unauthenticated(describe_refusal(static_cast<Admission>(received_[0]), token_));
  } else if (!equal(mac_of(token_, "server", server_nonce_, nonce_, binding_), received_.data() + 1)) {
    step.error =
        unauthenticated(fmt::format("the server does not have this cluster's token; {}", kSameToken));
  } else {
    step.done = true;
  }
}

Error ClientProof::interrupted() const {
  // A wrong token is told by the verdict. Without one nothing is known of it: the server ended, or is none of
  // ours.
  return Error(ErrorKind::unavailable,
               state_ == State::greeting
                   ? "the server disconnected before the handshake; check the address and port"
                   : "the server disconnected before it authenticated with the cluster token");
}

void prepare_proofs() {
  (void)hmac_sha256(Mac{}, "prepare");  // The first real proof reports a failure.
}

}  // namespace troupe
