// RankDialer: how a rank gets one connection to each other rank of its generation.
//
// It listens on one port, and on a Unix socket for ranks of the same machine, which is about twice as quick.
// Each rank dials those below it; both sides prove that they hold the cluster's token (core/auth/proof.h)
// before anything else that they say is looked at. Then the dialling rank tells which
// connection of which group it means, by a random key that came with the address. Who does not prove itself,
// or means another group, is dropped and disturbs nobody; so is the oldest of too many that say nothing.
//
// The processes of a user have different tokens, so their ranks prove a random token that comes with the
// address.
//
// Owner and thread: the mesh's. Nothing listens any more when connect() has returned. Errors: see Connected.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <optional>
#include <string>
#include <vector>

#include "core/auth/socket.h"
#include "core/auth/token.h"
#include "core/base/error.h"
#include "core/os/fd.h"

namespace troupe {

class RankDialer {
 public:
  // Without a token nothing listens: listen() fails.
  RankDialer(int rank, int size, std::string host, std::optional<Token> token);
  ~RankDialer();

  // What the other ranks need to reach this one. Fails when there are no descriptors for all connections, as
  // the others would wait for what cannot come.
  Result<std::string> listen();

  struct Connected {
    std::vector<Socket> sockets;  // by rank, non-blocking; none for this rank
    // When something failed: which ranks are not connected, and why, if it is not deadline or stop.
    std::vector<int> missing;
    std::string problem;
  };
  // With the addresses of all ranks. Waits until the deadline passes or stop() says so; both are asked
  // whenever the eventfd `wake` is readable, which is read then.
  Connected connect(const std::vector<std::string>& addresses, int wake,
                    const std::function<std::int64_t()>& deadline, const std::function<bool()>& stop);

 private:
  struct Attempt;

  std::string dial(Attempt& attempt);
  std::string accept_all(int listening);
  enum class Step { wait, done, ended };
  Step advance(Attempt& attempt);
  Step authenticate(Attempt& attempt);
  Step exchange_hello(Attempt& attempt);
  bool admit(Attempt& attempt);

  const int rank_, size_;
  const std::string host_;
  const std::optional<Token> token_;
  std::optional<Token> listener_token_;
  std::string key_;  // of this listener
  UniqueFd tcp_, unix_;
  std::vector<UniqueFd> reserved_;  // until they are needed
  std::vector<Socket> sockets_;
  std::list<Attempt> attempts_;  // connections that are not proven yet
};

}  // namespace troupe
