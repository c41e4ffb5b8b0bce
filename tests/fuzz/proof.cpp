// The bytes that a peer sends before it is authenticated, and the text of tokens.
#include "core/auth/proof.h"

#include <algorithm>

#include "core/auth/claim.h"
#include "tests/fuzz/target.h"

namespace troupe::fuzz::proof_target {
namespace {

Token token_of(char digit) { return *Token::parse(std::string(2 * Token::kBytes, digit)); }

template <class Proof>
void feed_in_pieces(Proof proof, std::span<const std::byte> bytes, std::size_t piece) {
  while (!bytes.empty()) {
    auto next = bytes.first(std::min(piece, bytes.size()));
    ProofStep step = proof.feed(next);
    require(!step.done, "a peer without the token is not authenticated");
    require(step.consumed <= next.size(), "no more bytes are consumed than were given");
    if (step.error) return;
    bytes = bytes.subspan(next.size());
  }
}

}  // namespace

void run(std::span<const std::uint8_t> input) {
  static const Token cluster = token_of('a');
  for (std::size_t piece : {1, 23, 4096}) {
    ServerProof server(cluster, {});
    server.admit_with([](const std::string&) { return Admission::welcome; });
    feed_in_pieces(server, std::as_bytes(input), piece);
    feed_in_pieces(ClientProof(cluster, {}), std::as_bytes(input), piece);
  }
  if (auto claim = Claim::parse(text_of(input)))
    require(claim->text() == text_of(input), "a claim has one text");
  auto token = Token::parse(text_of(input));
  if (!token) return;
  mark_accepted();
  require(*Token::parse(token->text()) == *token, "the text of a token gives the same token");
}

// The messages are those of another cluster.
std::vector<Input> seeds() {
  Token cluster = token_of('b');
  std::vector<Input> inputs = {input_of("link~~7"), input_of("store~bob~")};
  for (const Token& token : {cluster, cluster.derive("user~alice~0a1b"), cluster.derive("job~bob~12-1700")}) {
    ServerProof server(cluster, {});
    std::string greeting = server.greeting();
    std::string answer = ClientProof(token, {}).feed(std::as_bytes(std::span(greeting))).send;
    inputs.push_back(input_of(answer));
    inputs.push_back(input_of(greeting + server.feed(std::as_bytes(std::span(answer))).send));
    inputs.push_back(input_of(token.text()));
  }
  return inputs;
}

const bool kIsRegistered = register_target({"proof", run, seeds});

}  // namespace troupe::fuzz::proof_target
