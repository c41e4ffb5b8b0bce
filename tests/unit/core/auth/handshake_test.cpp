#include "core/auth/handshake.h"

#include <gtest/gtest.h>
#include <poll.h>
#include <sys/socket.h>

#include "core/auth/certificates.h"
#include "core/auth/claim.h"
#include "core/auth/tls_settings.h"
#include "core/control/address.h"

namespace troupe {
namespace {

// The parameter says whether TLS is required.
class HandshakeTest : public ::testing::TestWithParam<bool> {
 protected:
  HandshakeTest() { require_tls(GetParam()); }
  ~HandshakeTest() override { require_tls(false); }

  // Returns the client's error, or the identity that the server sees.
  Result<PeerIdentity> shake_hands(const Token& token, const ClaimCheck& admits) {
    Address bound;
    auto listener = listen_on({.host = "127.0.0.1"}, bound);
    auto near = start_connect(bound);
    pollfd incoming{listener->get(), POLLIN, 0};
    ::poll(&incoming, 1, -1);
    UniqueFd far(::accept4(listener->get(), nullptr, nullptr, SOCK_NONBLOCK));
    auto server = Handshake::as_server(far.get(), cluster_, admits);
    auto client = Handshake::as_client(near->get(), token, ServerKind::worker);
    for (Result<IoWait> served = IoWait::none;;) {
      if (served) served = (*server)->advance();
      Result<IoWait> step = (*client)->advance();
      if (!step) return step.error();
      if (*step == IoWait::none) return (*server)->peer();
    }
  }

  const Token cluster_ = *Token::random();
  const ClaimCheck admits_all_ = [](const std::string&) { return true; };
};

TEST_P(HandshakeTest, TheServerLearnsTheClaim) {
  auto peer = shake_hands(*Token::parse(cluster_.derive("user~alice~1").text()), admits_all_);
  ASSERT_TRUE(peer) << peer.error().message;
  EXPECT_EQ(peer->claim, "user~alice~1");
  EXPECT_EQ(peer->is_encrypted, GetParam());
  EXPECT_EQ(shake_hands(cluster_, nullptr)->claim, "");
}

TEST_P(HandshakeTest, ASecretProvesOnlyItsOwnClaim) {
  Token alice = cluster_.derive("user~alice~1");
  std::string as_bob = alice.text().replace(alice.text().find("alice"), 5, "bob");
  for (const Token& token : {*Token::parse(as_bob), *Token::parse(alice.hex()), alice.derive("user~bob~1")}) {
    auto peer = shake_hands(token, admits_all_);
    ASSERT_FALSE(peer);
    EXPECT_EQ(peer.error().kind, ErrorKind::unauthenticated);
  }
}

TEST_P(HandshakeTest, ADerivedTokenMustBeAdmitted) {
  EXPECT_FALSE(shake_hands(cluster_.derive("user~alice~1"), nullptr));
  EXPECT_FALSE(shake_hands(cluster_.derive("user~alice~1"), [](const std::string&) { return false; }));
}

INSTANTIATE_TEST_SUITE_P(Tls, HandshakeTest, ::testing::Bool());

TEST(Proof, ARelayWithTwoSessionsFails) {
  Token token = *Token::random();
  ServerProof server = *ServerProof::create(token);
  ClientProof client = *ClientProof::create(token);
  server.bind("the relay's session with the server");
  client.bind("the relay's session with the client");
  std::string greeting = server.greeting();
  std::string answer = client.feed(std::as_bytes(std::span(greeting))).send;
  EXPECT_TRUE(server.feed(std::as_bytes(std::span(answer))).error);
}

TEST(Claim, AUserNameIsSafeAsAFileName) {
  EXPECT_EQ(Claim::parse("job~a.b-c~7-1")->text(), "job~a.b-c~7-1");
  for (const char* text : {"", "user", "user~alice", "user~..~1", "user~a/b~1", "user~~1", "root~alice~1"})
    EXPECT_FALSE(Claim::parse(text)) << text;
}

}  // namespace
}  // namespace troupe
